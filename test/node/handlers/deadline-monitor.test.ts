import { describe, expect, test } from "bun:test";
import { type Moment, DeadlineMonitor } from "../../../src/node/handlers/watchdog/deadline-monitor.ts";
import { encodeDuration, NO_LIMIT, Field, FIELDS } from "../../../src/node/handlers/watchdog/shared-memory.ts";

const POLL_MS = 50;
const at = (monotonicMs: number, uptimeMs = monotonicMs): Moment => ({ monotonicMs, uptimeMs });

function scene(): {
  lease: (ms: number) => void;
  work: (running: number, ms: number) => void;
  eye: DeadlineMonitor;
  words: Int32Array;
} {
  const words = new Int32Array(new SharedArrayBuffer(FIELDS * 4));
  words[Field.leaseMs] = NO_LIMIT;
  words[Field.workMs] = NO_LIMIT;
  return {
    words,
    eye: new DeadlineMonitor(words, POLL_MS, at(0)),
    lease: (ms) => {
      words[Field.leaseMs] = encodeDuration(ms);
      words[Field.leaseCounter]!++;
    },
    work: (running, ms) => {
      words[Field.workMs] = encodeDuration(ms);
      words[Field.workCounter]!++;
      words[Field.running] = running;
    },
  };
}

function busy(): ReturnType<typeof scene> {
  const made = scene();
  made.work(1, Number.POSITIVE_INFINITY);
  return made;
}

function verdicts(eye: DeadlineMonitor, from: number, to: number): string[] {
  const found: string[] = [];
  for (let ms = from; ms <= to; ms += POLL_MS) found.push(eye.poll(at(ms)));
  return found;
}

describe("R12: the lease", () => {
  test("kills when it ends while a handler runs; its time begins at the watchdog's last poll before the lease was published", () => {
    const { lease, eye } = busy();
    eye.poll(at(50));
    lease(200);
    expect(verdicts(eye, 100, 300)).toEqual(["", "", "", "lease", "lease"]);
  });

  test("does not kill while no handler runs, and kills at once when one starts", () => {
    const { lease, work, eye } = scene();
    lease(100);
    expect(verdicts(eye, 50, 500).join("")).toBe("");
    work(1, 60_000);
    expect(eye.poll(at(550))).toBe("lease");
  });

  test("begins again each time that the main thread publishes it", () => {
    const { lease, eye } = busy();
    for (let ms = 50; ms < 2_000; ms += 50) {
      lease(150);
      expect(eye.poll(at(ms))).toBe("");
    }
    expect(verdicts(eye, 2_000, 2_050)).toEqual(["", "lease"]);
  });

  test("never ends when it is Infinity", () => {
    const { lease, eye } = busy();
    lease(100);
    eye.poll(at(50));
    lease(Number.POSITIVE_INFINITY);
    expect(verdicts(eye, 100, 1_000).join("")).toBe("");
  });

  test("kills at the next poll if it was already over when it was published", () => {
    const { lease, eye } = busy();
    lease(-5);
    expect(eye.poll(at(50))).toBe("lease");
  });

  test("also runs out while the machine is suspended", () => {
    const { lease, eye } = busy();
    lease(10_000);
    eye.poll(at(50));
    expect(eye.poll(at(100, 60_000))).toBe("");
    expect(eye.poll(at(150, 60_050))).toBe("lease");
  });
});

describe("R12: a process that was stopped", () => {
  test("a lease that was published before the stop runs on during the stop", () => {
    const { lease, eye } = busy();
    eye.poll(at(50));
    lease(10_000);
    expect([eye.poll(at(30_000)), eye.poll(at(30_050))]).toEqual(["", "lease"]);
  });

  test("a lease that the main thread publishes right after the stop keeps the process alive", () => {
    const { lease, eye } = busy();
    lease(1_000);
    eye.poll(at(50));
    eye.poll(at(30_000));
    lease(1_000);
    expect(verdicts(eye, 30_050, 30_900).join("")).toBe("");
  });

  test("a watchdog thread that is always late still kills", () => {
    const { lease, eye } = busy();
    lease(10);
    expect([eye.poll(at(1_000)), eye.poll(at(2_000))]).toEqual(["", "lease"]);
  });
});

test("R23f: the watchdog kills when a handler is past its time limit and grace time", () => {
  const { lease, work, eye } = scene();
  lease(60_000);
  work(3, 120);
  expect(verdicts(eye, 50, 150)).toEqual(["", "", "handler"]);
  work(0, Number.POSITIVE_INFINITY);
  expect(eye.poll(at(200))).toBe("");
});

test("each poll responds to the main thread's heartbeat", () => {
  const { words, eye } = scene();
  words[Field.question] = 4;
  eye.poll(at(50));
  expect(words[Field.answer]).toBe(4);
});

test("durations are rounded down and limited to 31 bits", () => {
  expect([1.9, -3, 0, 1e15, Number.POSITIVE_INFINITY].map(encodeDuration)).toEqual([1, 0, 0, 2_147_483_647, NO_LIMIT]);
});
