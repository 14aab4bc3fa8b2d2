/** Each definition has one mistake. `types.test.ts` reads the errors. */
import { defineTasks, httpTasks } from "../../src/index.ts";
import { postgresTasks } from "../../src/adapters/postgres/index.ts";

defineTasks<string>({ topic: 1, onUnknown: "park", execute() {} });
httpTasks<string>({ topic: 1, onUnknown: "park", execute: "" });
postgresTasks<string>({ topic: 1, pool: null!, execute() {} });
