/** The options with which a node needs no task module: it POSTs the tasks of one topic to a service (`--post`). */
import type { OnUnknown } from "../core/protocol/settings.ts";
import { offByDefault, option } from "./option.ts";
import { choice, text } from "./option-types.ts";

const group = "A service instead of task modules";

export const postOptions = {
  topic: option({ type: text("NAME"), default: "", group, description: "the topic whose tasks go to --post" }),
  post: option({ type: text("URL"), default: "", group, description: "gets a POST for each task" }),
  check: option({ type: text("URL"), default: "", group, description: "says whether a task was done" }),
  onUnknown: option<OnUnknown | "">({
    type: choice<OnUnknown | "">(["park", "drop", "execute"]),
    default: "",
    group,
    description: "what happens to a task of --post if nobody knows whether it ran",
  }),
  allowCompaction: offByDefault(group, "the topic of --post may be compacted, which deletes tasks that share a key"),
  postAuthorization: option({
    type: text("TEXT"),
    default: "",
    secret: true,
    group,
    description: "value of the header Authorization for --post and --check",
  }),
  postHeadersFile: option({
    type: text("FILE"),
    default: "",
    group,
    description: 'file with a "Name: value" on each line: more headers for --post and --check. It may change',
  }),
};
