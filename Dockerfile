# Two images of a node, from the same sources:
#   docker build --target executable -t vouch .       one file on a small base; the default
#   docker build --target sources    -t vouch-bun .   `bun run node.ts`, readable and patchable
# Both take the same commands and the same environment. Task modules are mounted below /tasks, with the node_modules folder
# that they need beside them; the volume /data has the embedded log and coordinator, or with servers the node's lock file.
# The root may be read-only.
#   docker run --read-only -v "$PWD:/tasks:ro" -v vouch:/data vouch run payments.ts --single-node

# To build with: Node, npm, a shell, glibc, and either apt-get or /usr/bin/tini-static.
ARG BUILD_BASE=node:26-bookworm-slim
# To run on: glibc is enough for both images.
ARG BASE=debian:bookworm-slim

FROM ${BUILD_BASE} AS packages
# The init process of both images. It reaps the orphans of the programs that handlers start.
RUN [ -x /usr/bin/tini-static ] || { apt-get update && apt-get install -y --no-install-recommends tini; }
WORKDIR /vouch
COPY package.json package-lock.json .npmrc ./
COPY bin bin
COPY scripts/link-bun.ts scripts/
RUN npm install --omit=dev
# What the images get of folders: the volume belongs to the user that the node runs as.
RUN mkdir -p /folders/data /folders/tasks && chown 10001:10001 /folders/data
# The command `vouch` of the image `sources`. It is a link to node.ts, which names its interpreter, so it needs no shell.
COPY node.ts ./
RUN mkdir /command && sed -i '1s|^|#!/vouch/node_modules/.bin/bun --no-env-file\n|' node.ts && chmod 755 node.ts && ln -s /vouch/node.ts /command/vouch

FROM packages AS build
COPY bunfig.toml tsconfig.json node.ts ./
COPY native-ish native-ish
COPY src src
COPY lib lib
COPY scripts scripts
# The commit for `vouch --version`; git's folder is not part of the build.
ARG COMMIT=
RUN COMMIT=${COMMIT} node_modules/.bin/bun scripts/build.ts

FROM ${BASE} AS sources
COPY --from=packages /usr/bin/tini-static /usr/local/bin/tini
COPY --from=packages /vouch/node_modules /vouch/node_modules
COPY --from=packages /vouch/node.ts /vouch/node.ts
COPY --from=packages /command /usr/local/bin
COPY package.json bunfig.toml tsconfig.json /vouch/
COPY native-ish /vouch/native-ish
COPY src /vouch/src
COPY lib /vouch/lib
COPY --from=packages /folders /
ENV PATH="/vouch/node_modules/.bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" VOUCH_DATA_DIR=/data
WORKDIR /tasks
# By number, so that no base image must know the name.
USER 10001:10001
VOLUME /data
EXPOSE 7400 7480
HEALTHCHECK --interval=15s --timeout=5s --start-period=30s CMD ["bun", "run", "--no-env-file", "/vouch/node.ts", "health"]
# tini passes SIGTERM on, and the node drains. With the defaults this takes up to 91 s.
STOPSIGNAL SIGTERM
# With -s, tini also works below another init process, as with `docker run --init`.
ENTRYPOINT ["/usr/local/bin/tini", "-s", "--", "bun", "run", "--no-env-file", "/vouch/node.ts"]
CMD ["--help"]

FROM ${BASE} AS executable
COPY --from=packages /usr/bin/tini-static /usr/local/bin/tini
COPY --from=build /vouch/dist/vouch /usr/local/bin/vouch
COPY --from=packages /folders /
ENV VOUCH_DATA_DIR=/data
WORKDIR /tasks
USER 10001:10001
VOLUME /data
EXPOSE 7400 7480
HEALTHCHECK --interval=15s --timeout=5s --start-period=30s CMD ["/usr/local/bin/vouch", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/tini", "-s", "--", "/usr/local/bin/vouch"]
CMD ["--help"]
