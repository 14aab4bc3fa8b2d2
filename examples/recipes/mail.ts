// Before you copy this, read docs/tasks/recipes.md#an-e-mail
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

const mailer = process.env.MAILER_URL ?? "http://127.0.0.1:7601";

export default defineTasks<{ to: string; text: string }>({
  topic: "mails",
  onError: "unknown",
  onUnknown: "park",

  async execute({ payload }, { signal }) {
    if (!payload.to.includes("@")) throw new FailedForGood(`no address: ${payload.to}`);
    signal.throwIfAborted();
    const response = await fetch(`${mailer}/send`, {
      method: "POST",
      body: JSON.stringify(payload),
      redirect: "manual",
      keepalive: false,
      signal,
    }).catch((error: Error & { readonly code?: string }) => {
      if (error.code === "ECONNREFUSED") throw new NothingHappened("the connection was refused", { cause: error });
      throw error;
    });
    if (response.status === 429) throw new NothingHappened("too many mails", { cause: response });
    if (!response.ok) throw new Error("the mail may not have been sent", { cause: response });
  },
});
