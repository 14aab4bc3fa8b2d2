/** Backlogs of tasks that wait for a response, and then compute. test/system/simulation/computing plays them too. */

export interface Scene {
  readonly name: string;
  readonly tasks: number;
  /** The shortest and the longest wait for the response. */
  readonly waitMs: readonly [number, number];
  readonly computeMs: number;
  /** So many tasks at the head of the backlog compute nothing. */
  readonly cheapTasks?: number;
  /** The topic has a check and retries. Meanwhile a client cancels delayed tasks, and sends some to a second topic. */
  readonly isMixed?: boolean;
}

export const SCENES = {
  pdf: { name: "pdf", tasks: 3_000, waitMs: [4_000, 6_000], computeMs: 300 },
  sudden: { name: "sudden", tasks: 6_000, waitMs: [20, 20], computeMs: 200, cheapTasks: 1_500 },
  heavy: { name: "heavy", tasks: 3_000, waitMs: [4_000, 6_000], computeMs: 1_000 },
  mixed: { name: "mixed", tasks: 9_000, waitMs: [20, 20], computeMs: 80, isMixed: true },
  waiting: { name: "waiting", tasks: 500, waitMs: [10_000, 10_000], computeMs: 0 },
} as const satisfies Record<string, Scene>;

export const RETRY = { delaysMs: [1_000, 5_000] } as const;
export const PROBE_EVERY_MS = 2_000;

export function drawWaitMs({ waitMs: [least, most] }: Scene): number {
  return Math.round(least + Math.random() * (most - least));
}

export function computeMsOf({ computeMs, cheapTasks = 0 }: Scene, task: number): number {
  return task < cheapTasks ? 0 : computeMs;
}

export function fails({ isMixed = false }: Scene, task: number, attempt: number): boolean {
  return isMixed && attempt === 1 && task % 23 === 0;
}
