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
      headers: { connection: "close" }, // a reused connection that the mailer has just closed would park the mail
      keepalive: false, // Bun would still take a connection that other code has left open
      redirect: "manual", // the error of a second request says nothing about the first
      signal,
    }).catch((error) => {
      const { syscall } = error.cause?.errors?.[0] ?? error.cause ?? error; // Node.js wraps the error of each address
      throw ["getaddrinfo", "connect"].includes(syscall) ? new NothingHappened("not sent", { cause: error }) : error;
    });
    if (response.status === 429) throw new NothingHappened("too many mails", { cause: response });
    if (!response.ok) throw new Error("the mail may not have been sent", { cause: response });
  },
});
