/** For a test that waits in real time until a failing task has succeeded or is dead. The default takes two hours. */
export const QUICK_RETRY = { attempts: 5, delaysMs: [200, 400, 800] } as const;
