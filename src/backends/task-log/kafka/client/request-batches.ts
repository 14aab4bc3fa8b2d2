/**
 * Merges the calls of one turn of the event loop into one request, for `admin-requests.ts`. A broker takes one request
 * of a connection at a time. So 150 requests that each create a topic wait for 150 writes of the controller, even if
 * they are sent together. One request with 150 topics waits for one.
 *
 * Invariant: a call's request is sent after the call, so its response is never older than the call.
 */
import { yieldToEventLoop } from "../../../../util/waiting.ts";

interface Batch<Item, Response> {
  readonly items: Item[];
  readonly response: Promise<Response>;
}

/**
 * Returns a function that adds an item to the client's next request, and resolves with the whole response.
 * @param fits false if the item must begin another request
 */
export function inBatches<Client extends object, Item, Response>(
  send: (client: Client, items: readonly Item[]) => Promise<Response>,
  fits: (item: Item, others: readonly Item[]) => boolean = () => true,
): (client: Client, item: Item) => Promise<Response> {
  const unsent = new WeakMap<Client, Batch<Item, Response>>();
  const begin = (client: Client): Batch<Item, Response> => {
    const items: Item[] = [];
    const response = yieldToEventLoop().then(() => {
      if (unsent.get(client)?.items === items) unsent.delete(client);
      return send(client, items);
    });
    return { items, response };
  };
  return (client, item) => {
    const last = unsent.get(client);
    const batch = last !== undefined && fits(item, last.items) ? last : begin(client);
    unsent.set(client, batch);
    batch.items.push(item);
    return batch.response;
  };
}
