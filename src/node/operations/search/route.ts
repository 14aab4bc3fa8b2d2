/**
 * The route `POST /tasks/search`. It is a POST, because a key is as confidential as a payload and must not be in a
 * proxy's log, and because both a key and `next` can be too long for a URL.
 */
import { SEARCH_PATH } from "../../../admin/api/task-search.ts";
import { BODY_BYTES_MAX, readSearchRequest } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { json, type Route } from "../http/route.ts";
import type { KeySearch } from "./key-search.ts";

export const searchRoute: Route<{ readonly keySearch: KeySearch }> = {
  path: SEARCH_PATH,
  usage: "/tasks/search",
  access: "act",
  forReaders: true,
  logsAs: "a caller has searched by key",
  // It has a limit of its own, and must not use up the rate limit of actions.
  unlimited: true,
  respond: async ({ request, signal }, { keySearch }) =>
    json(await keySearch.page(readSearchRequest(await readBody(request, BODY_BYTES_MAX)), signal)),
};
