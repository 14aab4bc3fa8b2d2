import { defineTasks, FailedForGood } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ to: string; name: string }>({
  topic: "mails",
  onUnknown: "park",
  onError: "retry",

  async execute({ reference, payload }, { signal }) {
    if (!payload.to.includes("@")) throw new FailedForGood(`no address: ${payload.to}`);
    const body = JSON.stringify({
      to: payload.to,
      subject: "Welcome!",
      text: `Hello ${payload.name}, welcome to our shop!`,
      reference,
    });
    signal.throwIfAborted();
    const response = await fetch(`${service}/mails`, { method: "POST", body, signal });
    if (!response.ok) throw new Error("the mail was not sent", { cause: response });
  },
});
