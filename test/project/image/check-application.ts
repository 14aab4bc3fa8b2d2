/** Builds the Dockerfiles that the manual gives to applications, in a project that has installed the package. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { freePorts } from "../../support/servers/processes.ts";
import { blocks } from "../docs/markdown.ts";
import { CREATE_TOPIC, shortRun, shortTasks } from "../executable/short-run.ts";
import { command } from "./buildah.ts";
import { dataVolume, type ImageCheck } from "./check-image.ts";
import { PROJECT } from "./compose-file.ts";
import { type ContainerOptions, runContainer, startContainer, statusOf } from "./container.ts";

type ApplicationCheck = Omit<ImageCheck, "target" | "commit">;

export async function checkApplication(context: ApplicationCheck): Promise<void> {
  const { store, check } = context;
  const name = "application";
  if (!(await check(`${name}: the manual's Dockerfile builds`, () => build(context, name, "worker.mjs")))) return;
  const { container, root } = await store.mount(name);

  await check(`${name}: has the command vouch, and a data folder that its user can write`, async () => {
    assert.equal((await store.run(container, ["vouch", "--version"])).trim(), packageJson.version);
    await store.run(container, ["touch", "/data/file"]);
  });

  await check(`${name}: the worker runs in Node.js as process 1, read-only and not as root, and drains`, () =>
    run(context, { name, root, vouch: ["vouch"], program: /\/node$/ }),
  );
}

export async function checkCompiled(context: ApplicationCheck): Promise<void> {
  const { store, check } = context;
  const name = "compiled";
  if (!(await check(`${name}: the manual's Dockerfile builds`, () => build(context, name, "vouch build")))) return;
  const { root } = await store.mount(name);

  await check(`${name}: the one file runs as process 1, read-only and not as root, and drains`, () => {
    mkdirSync(join(root, "tasks")); // fails if the image has the build's folder; each container mounts something there
    return run(context, { name, root, vouch: [], program: /\/worker$/ });
  });
}

/** Builds the manual's Dockerfile that has `text`. */
async function build({ store, folder }: ApplicationCheck, name: string, text: string): Promise<void> {
  const project = folder(name);
  const dockerfiles = blocks(readFileSync(join(PROJECT, "docs/operate/deploying.md"), "utf8"), "dockerfile");
  const dockerfile = dockerfiles.find((each) => each.includes(text));
  assert.ok(dockerfile !== undefined, `the manual has no Dockerfile with ${text}`);
  writeFileSync(join(project, "Dockerfile"), dockerfile);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  const [worker] = blocks(readFileSync(join(PROJECT, "docs/tasks/application.md"), "utf8"), "js");
  writeFileSync(join(project, "worker.mjs"), worker!);
  writeFileSync(join(project, "payments.ts"), shortTasks("/data/effects"));
  const tarball = (await command(["npm", "pack", PROJECT, "--silent"], project)).trim();
  await command(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", tarball], project);
  await store.buildOnNode(name, project);
}

interface Built {
  readonly name: string;
  readonly root: string;
  /** What follows the image's entry point to make the command `vouch`. */
  readonly vouch: readonly string[];
  /** The path of the node's program. */
  readonly program: RegExp;
}

async function run({ store, folder }: ApplicationCheck, { name, root, vouch, program }: Built): Promise<void> {
  const image = await store.config(name);
  const [httpPort = 0] = await freePorts(1);
  const address = `127.0.0.1:${httpPort}`;
  const options: ContainerOptions = {
    image,
    root,
    data: dataVolume(folder, name),
    tasks: join(root, "tasks"),
    environment: { VOUCH_HTTP_LISTEN: address, VOUCH_PEER_LISTEN: "127.0.0.1:0", VOUCH_SINGLE_NODE: "true" },
    workingDirectory: image.workingDirectory || "/",
  };
  const produced = await runContainer("produce", options, [...vouch, ...CREATE_TOPIC]);
  assert.equal(produced.code, 0, produced.output);
  await using node = await startContainer(name, options, image.command);
  await shortRun({ address, effects: join(options.data, "effects"), project: folder(name) });
  assert.match(readlinkSync(`/proc/${node.pid}/exe`), program);
  assert.match(statusOf(node.pid, "Uid"), /^10001\t/);
  node.kill("SIGTERM");
  assert.equal(await node.exited, 0, node.output());
  assert.match(node.output(), /"now stopped"/);
}
