/** Tells who has made a call, on the manager that takes it and on the leader to which that one forwards it. */
import { AUTHOR_KEY, type AuthorName, decodeAuthor, encodeAuthor } from "../../model/history/author.js";
import { FORWARDED, forwardedAuthor } from "../../rpc/proxy/forwarded-metadata.js";
import type { CallContext } from "../../rpc/server-call.js";
import type { Cause } from "../../store/cause.js";
import type { Store } from "../../store/store.js";
import { hostOf } from "./wording.js";

/** The author of a client that names nobody, such as swarmctl, and of calls through one of Docker's managers. */
const UNNAMED: AuthorName = { kind: "user", name: "" };

/** Returns a function that tells the cause of the changes that a call makes. @param selfId the id of this manager's node */
export function causes(store: Store, selfId: string): (call: CallContext) => Cause {
  return (call) => {
    if (call.author) return { author: call.author };
    const { kind, name } = call.isLocal ? directAuthor(call) : (decodeAuthor(forwardedAuthor(call)) ?? UNNAMED);
    const nodeId = call.isLocal ? selfId : managerOf(call);
    return { author: { name, kind, node: store.view((read) => hostOf(read, nodeId)) } };
  };
}

/** Returns the author that a manager passes on to the leader. */
export function authorToForward(call: CallContext): string {
  return encodeAuthor(directAuthor(call));
}

/** A client certificate's name is verified. A local client is believed, since whoever may open the control socket controls the cluster. */
function directAuthor({ clientName, metadata }: CallContext): AuthorName {
  if (clientName !== undefined) return { kind: "certificate", name: clientName };
  return decodeAuthor(metadata.get(AUTHOR_KEY)[0]) ?? UNNAMED;
}

/** Returns the node whose manager has taken a call. Only managers get this far, and their admission has checked what they say of each other. */
function managerOf({ certificate, metadata }: CallContext): string {
  const isOfAnother = metadata.get(FORWARDED.mark).length > 0;
  return String((isOfAnother ? metadata.get(FORWARDED.nodeId)[0] : certificate?.nodeId) ?? "");
}
