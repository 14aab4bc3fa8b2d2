/** Builds the Dockerfile that the manual gives to applications, in a project that has installed the package. */
import assert from "node:assert/strict";
import { readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { freePorts } from "../../support/servers/processes.ts";
import { blocks } from "../docs/markdown.ts";
import { CREATE_TOPIC, shortRun, shortTasks } from "../executable/short-run.ts";
import { command } from "./buildah.ts";
import { dataVolume, type ImageCheck } from "./check-image.ts";
import { PROJECT } from "./compose-file.ts";
import { type ContainerOptions, runContainer, startContainer, statusOf } from "./container.ts";

const IMAGE = "application";

export async function checkApplication({ store, check, folder }: Omit<ImageCheck, "target" | "commit">): Promise<void> {
  const project = folder("application");
  const isBuilt = await check("application: the manual's Dockerfile builds", async () => {
    const [dockerfile] = blocks(readFileSync(join(PROJECT, "docs/operate/deploying.md"), "utf8"), "dockerfile");
    assert.ok(dockerfile !== undefined, "the manual has no Dockerfile");
    writeFileSync(join(project, "Dockerfile"), dockerfile);
    writeFileSync(join(project, "package.json"), '{ "type": "module" }');
    const [worker] = blocks(readFileSync(join(PROJECT, "docs/tasks/application.md"), "utf8"), "js");
    writeFileSync(join(project, "worker.mjs"), worker!);
    writeFileSync(join(project, "payments.ts"), shortTasks("/data/effects"));
    const tarball = (await command(["npm", "pack", PROJECT, "--silent"], project)).trim();
    await command(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", tarball], project);
    await store.buildOnNode(IMAGE, project);
  });
  if (!isBuilt) return;

  const image = await store.config(IMAGE);
  const { container, root } = await store.mount(IMAGE);

  await check("application: has the command vouch, and a data folder that its user can write", async () => {
    assert.equal((await store.run(container, ["vouch", "--version"])).trim(), packageJson.version);
    await store.run(container, ["touch", "/data/file"]);
  });

  await check(
    "application: the worker runs in Node.js as process 1, read-only and not as root, and drains",
    async () => {
      const [httpPort = 0] = await freePorts(1);
      const address = `127.0.0.1:${httpPort}`;
      const options: ContainerOptions = {
        image,
        root,
        data: dataVolume(folder, IMAGE),
        tasks: join(root, "tasks"),
        environment: { VOUCH_HTTP_LISTEN: address, VOUCH_PEER_LISTEN: "127.0.0.1:0", VOUCH_SINGLE_NODE: "true" },
      };
      const produced = await runContainer("produce", options, ["vouch", ...CREATE_TOPIC]);
      assert.equal(produced.code, 0, produced.output);
      await using node = await startContainer(IMAGE, options, image.command);
      await shortRun({ address, effects: join(options.data, "effects"), project });
      assert.match(readlinkSync(`/proc/${node.pid}/exe`), /\/node$/);
      assert.match(statusOf(node.pid, "Uid"), /^10001\t/);
      node.kill("SIGTERM");
      assert.equal(await node.exited, 0, node.output());
      assert.match(node.output(), /"now stopped"/);
    },
  );
}
