// Before you copy this, read docs/tasks/payloads.md#tombstones
import { defineTasks, parseJson } from "vouch";
import { handle } from "./shop.ts";

export default defineTasks({
  topic: "profiles",
  decode: ({ key, value }) => ({ user: String(key), profile: value === null ? null : parseJson(value) }),
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload: { user, profile }, reference }) {
    await handle(reference, profile === null ? `delete ${user}` : `update ${user}`);
  },
});
