import type { Stage } from "./stage.ts";

/** Java compiles a method fully after about 15,000 calls. */
const ROUND_TRIPS = 20_000;
const TOPICS = 2;
const WAIT_MS = 1_000;

/**
 * A broker that has just started interprets its code, and answers several times slower than one in production. Without
 * this, the first rows that are measured would pay for it. Each write completes a waiting fetch, as that of a task does.
 */
export async function warmBroker({ admin, log }: Stage): Promise<void> {
  async function writeAndRead(name: string): Promise<void> {
    await admin.createTopic(name, 1);
    const [writer, reader] = [log.journal(name, `${name}-writer`), log.journal(name, `${name}-reader`)];
    for (let offset = 0; offset < ROUND_TRIPS / TOPICS; offset++)
      await Promise.all([reader.read(offset, WAIT_MS), writer.append([Buffer.from("warm")])]);
    await Promise.all([writer.close(), reader.close()]);
  }
  await Promise.all(Array.from({ length: TOPICS }, (_, index) => writeAndRead(`warm-up-${index}`)));
}
