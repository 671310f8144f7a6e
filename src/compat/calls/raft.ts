/** Calls of ae3b577 that lack what Raft has reported since. */
import type { noLeaderText } from "../../manager/leadership/no-leader.js";
import type { MessageStream } from "../../raft/transport/message-stream.js";
import { withArguments, withDefaults } from "./arguments.js";

/** Without a count of bytes, only receipts show that the peer is alive, as in ae3b577. */
export function adaptMessageStream(Current: typeof MessageStream): typeof MessageStream {
  return withArguments(Current, (options, events) => [withDefaults(options, { bytesRead: () => 0 }), events]);
}

export function adaptNoLeaderText(current: typeof noLeaderText): typeof noLeaderText {
  return withArguments(current, (status, hostnameOf) => [status && withDefaults(status, { peers: [] }), hostnameOf]);
}
