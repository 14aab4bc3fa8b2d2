import { describe, expect, test } from "bun:test";
import type { MemberInfo, ProcessIdentity } from "../../../src/backends/coordinator/coordinator.ts";
import { DeathDetector, POLL_MS } from "../../../src/node/membership/death-detector.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import {
  ownIdentity,
  parseStat,
  readProcess,
  type ProcessState,
} from "../../../src/node/membership/process-identity.ts";
import { LINUX, needs } from "../../support/needs.ts";

const alive: ProcessState = { startTime: "700", zombie: false };
const self: ProcessIdentity = { kernelBootId: "k1", pidNamespace: "pid:[1]", pid: 10, startTime: "500" };

function member(process: Partial<ProcessIdentity> = {}): MemberInfo {
  return { ...memberInfo("b"), bootId: "b", process: { ...self, pid: 20, startTime: "700", ...process } };
}

function watch(process: Partial<ProcessIdentity> = {}) {
  const processes = new Map<number, ProcessState>([[20, alive]]);
  const proven: string[] = [];
  const proof = new DeathDetector(
    self,
    (incarnation) => proven.push(incarnation),
    (pid) => processes.get(pid) ?? null,
  );
  proof.members([member(process)], 0);
  return { processes, proof, proven };
}

describe("proof of death", () => {
  for (const [how, state] of [
    ["gone", null],
    ["that of another process", { startTime: "701", zombie: false }],
    ["that of a zombie", { startTime: "700", zombie: true }],
  ] as const) {
    test(`R12: a process that was seen alive is proven dead, once, when its pid is ${how}`, () => {
      const { processes, proof, proven } = watch();
      proof.pollIfDue(POLL_MS);
      expect(proven).toEqual([]);
      processes.set(20, state);
      proof.pollIfDue(2 * POLL_MS);
      proof.pollIfDue(3 * POLL_MS);
      expect(proven).toEqual(["b/b"]);
    });
  }

  test("R12: the predecessor that a member names is proven dead, once, also on another machine", () => {
    const { proof, proven } = watch({ kernelBootId: "k2" });
    const successor = { ...member({ kernelBootId: "k2" }), bootId: "c" };
    proof.members([successor], 1);
    expect(proven).toEqual([]);
    for (const now of [2, 3]) proof.members([{ ...successor, predecessor: "b" }], now);
    expect(proven).toEqual(["b/b"]);
  });

  test("R12: a process that this node never saw alive proves nothing", () => {
    const { proof, proven } = watch({ pid: 21 });
    proof.pollIfDue(1_000);
    expect(proven).toEqual([]);
  });

  test("R12: a process of another or unknown kernel or pid name space proves nothing", () => {
    for (const other of [
      { kernelBootId: "k2" },
      { pidNamespace: "pid:[2]" },
      { startTime: "" },
      { kernelBootId: "" },
    ]) {
      const { processes, proof, proven } = watch(other);
      processes.clear();
      proof.pollIfDue(1_000);
      expect(proven).toEqual([]);
    }
  });

  test("R12: an unreadable process proves nothing, and is still watched", () => {
    const { processes, proof, proven } = watch();
    processes.set(20, "unreadable");
    proof.pollIfDue(1_000);
    expect(proven).toEqual([]);
    processes.delete(20);
    proof.pollIfDue(2_000);
    expect(proven).toEqual(["b/b"]);
  });

  test("R12: a node that is no longer registered is still proven dead when its process ends", () => {
    const { processes, proof, proven } = watch();
    proof.members([], 100);
    processes.delete(20);
    proof.pollIfDue(1_000);
    expect(proven).toEqual(["b/b"]);
  });

  test("another incarnation in this node's own process is not watched", () => {
    const { processes, proof, proven } = watch();
    processes.set(self.pid, { startTime: self.startTime, zombie: false });
    proof.members([member(self)], 0);
    processes.delete(self.pid);
    proof.pollIfDue(1_000);
    expect(proven).toEqual([]);
  });

  test("processes are read at most once per interval", () => {
    let reads = 0;
    const proof = new DeathDetector(
      self,
      () => undefined,
      () => (reads++, alive),
    );
    proof.members([member()], 0);
    for (let now = 0; now < 1_000; now += 20) proof.pollIfDue(now);
    expect(reads).toBeLessThanOrEqual(1 + 1_000 / POLL_MS);
  });

  needs(LINUX).test("R12: a real process that is killed is proven dead", async () => {
    const child = Bun.spawn(["sleep", "60"]);
    try {
      const identity = ownIdentity();
      expect(identity.startTime).toMatch(/^\d+$/);
      const state = readProcess(child.pid);
      if (state === null || state === "unreadable") throw new Error("the child is not there");
      const proven: string[] = [];
      const proof = new DeathDetector(identity, (incarnation) => proven.push(incarnation), readProcess);
      proof.members([member({ ...identity, pid: child.pid, startTime: state.startTime })], 0);
      proof.pollIfDue(1_000);
      expect(proven).toEqual([]);
      child.kill("SIGKILL");
      await child.exited;
      proof.pollIfDue(2_000);
      expect(proven).toEqual(["b/b"]);
    } finally {
      child.kill("SIGKILL");
      await child.exited;
    }
  });
});

describe("/proc/<pid>/stat", () => {
  const rest = "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 987654 20 21";

  test("a command name may contain spaces and parentheses", () => {
    expect(parseStat(`42 (a) b) (c) S ${rest}`)).toEqual({ startTime: "987654", zombie: false });
    expect(parseStat(`42 (bun) Z ${rest}`)).toEqual({ startTime: "987654", zombie: true });
  });

  test("a text in another format is unreadable", () => {
    for (const text of ["", "42", "42 (bun) S 1 2", `42 (bun) S ${rest.replace("987654", "x")}`]) {
      expect(parseStat(text)).toBe("unreadable");
    }
  });
});
