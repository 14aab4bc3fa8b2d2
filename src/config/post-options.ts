/** The options with which a node needs no task module: it POSTs the tasks of one topic to a service (`--post`). */
import type { OnUnknown } from "../core/protocol/settings.ts";
import { offByDefault, option, textOption } from "./option.ts";
import { choice, text } from "./option-types.ts";

const group = "A service instead of task modules";

export const postOptions = {
  topic: textOption(group, text("NAME"), "the topic whose tasks go to --post"),
  post: textOption(group, text("URL"), "gets a POST for each task"),
  check: textOption(group, text("URL"), "says whether a task was done"),
  onUnknown: option<OnUnknown | "">({
    type: choice<OnUnknown | "">(["park", "drop", "execute"]),
    default: "",
    group,
    description: "what happens to a task of --post if nobody knows whether it ran",
  }),
  allowCompaction: offByDefault(group, "the topic of --post may be compacted, which deletes tasks that share a key"),
  allowExpiry: offByDefault(group, "the topic of --post may have a retention, which deletes tasks that have not run"),
  postAuthorization: {
    ...textOption(group, text("TEXT"), "value of the header Authorization for --post and --check"),
    secret: true,
  },
  postHeadersFile: textOption(
    group,
    text("FILE"),
    'file with a "Name: value" on each line: more headers for --post and --check. It may change',
  ),
};
