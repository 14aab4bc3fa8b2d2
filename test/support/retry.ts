/** For a test that waits in real time until a failing task has succeeded or is dead. The default takes two hours. */
export const QUICK_RETRY = { attempts: 5, delaysMs: [200, 400, 800] } as const;

/** For a test of an outage. It lasts for a quarter of an hour, and each task is due within seconds of the recovery. */
export const LASTING_RETRY = { attempts: 100, delaysMs: [1_000, 10_000] } as const;
