/**
 * Builds the metadata of a forwarded call: it says who called first, and that the call must not be forwarded again. The keys are
 * SwarmKit's.
 */
import { type Metadata, status } from "@grpc/grpc-js";
import type { CallContext } from "../server-call.js";
import { StatusError } from "../status-error.js";

/** The subject of the original caller's certificate. */
export interface ForwardedCaller {
  /** The id of the node, which is the common name. */
  readonly nodeId: string;
  /** The node's role: "swarm-manager" or "swarm-worker". */
  readonly organizationalUnit: string;
  /** The cluster's id, which is the organization. */
  readonly clusterId: string;
}

/** The keys that say whose call it is. They are trusted only when a manager sends them. */
export const FORWARDED = {
  mark: "forwarded_cert",
  nodeId: "forwarded_cert_cn",
  organizationalUnit: "forwarded_cert_ou",
  organization: "forwarded_cert_org",
  peer: "remote_addr",
} as const;
const REDIRECT_KEY = "redirect";

/** The keys that belong to one connection, or are set anew here, so that a caller cannot choose them. */
const HOP_BY_HOP_KEYS: readonly string[] = [
  "user-agent",
  "content-type",
  "content-length",
  "connection",
  "host",
  "te",
  "date",
  "grpc-encoding",
  "grpc-accept-encoding",
  "grpc-timeout",
  "grpc-status",
  "grpc-message",
  ...Object.values(FORWARDED),
];

/** Removes hop-by-hop keys and the forwarded identity from metadata. @returns a copy without the keys that concern one connection alone */
export function withoutHopByHopKeys(metadata: Metadata): Metadata {
  const copy = metadata.clone();
  for (const key of HOP_BY_HOP_KEYS) copy.remove(key);
  return copy;
}

/** Whether another manager has forwarded the call, in its own name or another's. */
export function wasForwarded({ metadata }: CallContext): boolean {
  return metadata.get(REDIRECT_KEY).length > 0;
}

/**
 * Returns the author that a manager has passed on with a call of its own. It travels under one of SwarmKit's keys, without the mark that would make
 * it a node's id. A manager removes that key from what it forwards, so a client cannot set it.
 */
export function forwardedAuthor({ metadata }: CallContext): unknown {
  return metadata.get(FORWARDED.mark).length > 0 ? undefined : metadata.get(FORWARDED.nodeId)[0];
}

/**
 * Builds the metadata of the upstream call.
 * @param caller whose call it is; undefined when it showed no certificate; "self" when it is to count as a call of this node
 * @param author the person for whom this node makes such a call
 * @throws StatusError (RESOURCE_EXHAUSTED) when the call was forwarded before
 */
export function forwardedMetadata(
  context: CallContext,
  caller: ForwardedCaller | "self" | undefined,
  author?: string,
): Metadata {
  const redirects = context.metadata.get(REDIRECT_KEY);
  if (redirects.length > 0) {
    throw new StatusError(
      status.RESOURCE_EXHAUSTED,
      `more than one redirect to leader from: [${redirects.map(String).join(" ")}]`,
    );
  }
  const metadata = withoutHopByHopKeys(context.metadata);
  metadata.set(REDIRECT_KEY, context.peer);
  if (caller !== "self") {
    // These are set for a caller without a certificate too: otherwise the call would look like this manager's own.
    metadata.set(FORWARDED.mark, "true");
    metadata.set(FORWARDED.nodeId, caller?.nodeId ?? "");
    metadata.set(FORWARDED.organization, caller?.clusterId ?? "");
    if (caller) metadata.set(FORWARDED.organizationalUnit, caller.organizationalUnit);
    metadata.set(FORWARDED.peer, context.peer);
  } else if (author !== undefined) metadata.set(FORWARDED.nodeId, author);
  return metadata;
}
