/**
 * The messages of NetworkDB. Each is an envelope of a type and bytes; a compound message is a list of envelopes, and a bulk sync contains one.
 * proto/docker/libnetwork/networkdb.proto has the fields.
 */
import {
  BulkSyncMessage,
  CompoundMessage,
  GossipMessage,
  MessageType,
  NetworkEvent,
  NetworkPushPull,
  NodeEvent,
  TableEvent,
} from "../../../api/generated/docker/libnetwork/networkdb.js";

export type NodeChange = NodeEvent & { readonly kind: "node" };
export type NetworkChange = NetworkEvent & { readonly kind: "network" };
export type TableChange = TableEvent & { readonly kind: "table" };
export type Change = NodeChange | NetworkChange | TableChange;

export interface BulkSync extends Omit<BulkSyncMessage, "payload"> {
  readonly kind: "bulkSync";
  readonly changes: readonly Change[];
}

export type PushPull = NetworkPushPull & { readonly kind: "pushPull" };
export type Message = { readonly kind: "changes"; readonly changes: readonly Change[] } | BulkSync | PushPull;

/** For how long Docker remembers a deleted entry, and that a member has left a network. */
export const REAP_SECONDS = 1800;

/** Identifies an entry among those of one member on one network. */
export function entryPath({ tableName, key }: Pick<TableEvent, "tableName" | "key">): string {
  return `${tableName}/${key}`;
}

export function encodeMessage(message: Message): Uint8Array {
  if (message.kind === "pushPull") return envelope(MessageType.PUSH_PULL, NetworkPushPull.encode(message));
  const messages = message.changes.map((change) => ({ Payload: encodeChange(change) }));
  const payload = envelope(MessageType.COMPOUND, CompoundMessage.encode({ messages }));
  if (message.kind === "changes") return payload;
  return envelope(MessageType.BULK_SYNC, BulkSyncMessage.encode({ ...message, payload }));
}

/** Returns undefined for bytes that are malformed, or no message of NetworkDB. */
export function decodeMessage(bytes: Uint8Array): Message | undefined {
  try {
    const { type, data } = GossipMessage.decode(bytes);
    if (type === MessageType.PUSH_PULL) return { kind: "pushPull", ...NetworkPushPull.decode(data) };
    if (type === MessageType.INVALID) return undefined;
    if (type !== MessageType.BULK_SYNC) return { kind: "changes", changes: decodeChanges({ type, data }) };
    const { payload, ...header } = BulkSyncMessage.decode(data);
    return { kind: "bulkSync", ...header, changes: decodeChanges(GossipMessage.decode(payload)) };
  } catch {
    return undefined;
  }
}

function envelope(type: MessageType, content: { finish(): Uint8Array }): Buffer {
  return Buffer.from(GossipMessage.encode({ type, data: Buffer.from(content.finish()) }).finish());
}

function encodeChange(change: Change): Buffer {
  if (change.kind === "node") return envelope(MessageType.NODE_EVENT, NodeEvent.encode(change));
  if (change.kind === "network") return envelope(MessageType.NETWORK_EVENT, NetworkEvent.encode(change));
  return envelope(MessageType.TABLE_EVENT, TableEvent.encode(change));
}

/** Docker never nests compound messages, so one inside another is skipped. */
function decodeChanges(message: GossipMessage): Change[] {
  const parts =
    message.type === MessageType.COMPOUND
      ? CompoundMessage.decode(message.data).messages.map(({ Payload }) => GossipMessage.decode(Payload))
      : [message];
  return parts.flatMap(({ type, data }): Change | [] => {
    if (type === MessageType.NODE_EVENT) return { kind: "node", ...NodeEvent.decode(data) };
    if (type === MessageType.NETWORK_EVENT) return { kind: "network", ...NetworkEvent.decode(data) };
    return type === MessageType.TABLE_EVENT ? { kind: "table", ...TableEvent.decode(data) } : [];
  });
}
