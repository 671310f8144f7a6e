/**
 * The messages of hashicorp/memberlist. Each is a type byte and a MessagePack map; a user message in a datagram is a type byte and its payload.
 */
import { addressBytes, encodeRecord, Fields, WireError } from "./record.js";

export const TYPE = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compressed: 9,
  encrypted: 10,
  nack: 11,
  checksum: 12,
} as const;

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

export interface Peer extends Endpoint {
  readonly name: string;
}

export interface Ping {
  readonly kind: "ping";
  readonly sequence: number;
  /** Only the member of this name answers; any does if it is empty. */
  readonly name: string;
  /** Where the answer goes; without it, to where the datagram came from. */
  readonly source: Peer | undefined;
}

export interface IndirectPing {
  readonly kind: "indirectPing";
  readonly sequence: number;
  readonly target: Peer;
  readonly wantsNack: boolean;
  readonly source: Peer | undefined;
}

export interface Answer {
  readonly kind: "ack" | "nack";
  readonly sequence: number;
}

export interface Alive extends Peer {
  readonly kind: "alive";
  readonly incarnation: number;
}

/** A member that declares itself dead has left. */
export interface Accusation {
  readonly kind: "suspect" | "dead";
  readonly name: string;
  readonly incarnation: number;
  readonly from: string;
}

export interface UserMessage {
  readonly kind: "user";
  readonly payload: Uint8Array;
}

export type Rumour = Alive | Accusation;
export type Message = Ping | IndirectPing | Answer | Rumour | UserMessage;

/**
 * The lowest, highest and current version of the protocol, then the same for the application's. All of Docker's members have these and no metadata,
 * so neither is kept for each member. Passing on forged versions would make Docker's nodes refuse every push/pull.
 */
const VERSIONS = Uint8Array.of(1, 5, 2, 0, 0, 0);
const NO_METADATA = new Uint8Array();
const MAX_PORT = 0xffff;

export function encodeMessage(message: Message): Uint8Array {
  const body = message.kind === "user" ? message.payload : encodeRecord(fieldsOf(message));
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = TYPE[message.kind];
  bytes.set(body, 1);
  return bytes;
}

function fieldsOf(message: Exclude<Message, UserMessage>): Record<string, unknown> {
  switch (message.kind) {
    case "ping":
      return { Node: message.name, SeqNo: message.sequence, ...sourceFields(message.source) };
    case "indirectPing": {
      const { sequence, target, wantsNack, source } = message;
      const where = { Node: target.name, Port: target.port, Target: addressBytes(target.address) };
      return { Nack: wantsNack, SeqNo: sequence, ...where, ...sourceFields(source) };
    }
    case "ack":
    case "nack":
      return { SeqNo: message.sequence };
    case "alive":
      return { Node: message.name, ...memberFields(message) };
    case "suspect":
    case "dead":
      return { From: message.from, Incarnation: message.incarnation, Node: message.name };
  }
}

function sourceFields(source: Peer | undefined): Record<string, unknown> | undefined {
  return source && { SourceAddr: addressBytes(source.address), SourceNode: source.name, SourcePort: source.port };
}

/** Returns the fields that describe a member both in an alive message and in a push/pull. */
export function memberFields({ address, port, incarnation }: Omit<Alive, "kind">): Record<string, unknown> {
  return { Addr: addressBytes(address), Incarnation: incarnation, Meta: NO_METADATA, Port: port, Vsn: VERSIONS };
}

/** @throws WireError */
export function decodeMessage(bytes: Uint8Array): Message {
  const type = bytes[0];
  if (type === TYPE.user) return { kind: "user", payload: bytes.subarray(1) };
  const fields = new Fields(bytes, 1);
  switch (type) {
    case TYPE.ping:
      return { kind: "ping", sequence: fields.integer("SeqNo"), name: fields.name("Node"), source: readSource(fields) };
    case TYPE.indirectPing:
      return {
        kind: "indirectPing",
        sequence: fields.integer("SeqNo"),
        target: readPeer(fields, "Node", "Target", "Port"),
        wantsNack: fields.flag("Nack"),
        source: readSource(fields),
      };
    case TYPE.ack:
    case TYPE.nack:
      return { kind: type === TYPE.ack ? "ack" : "nack", sequence: fields.integer("SeqNo") };
    case TYPE.alive:
      return { kind: "alive", incarnation: fields.integer("Incarnation"), ...readPeer(fields, "Node", "Addr", "Port") };
    case TYPE.suspect:
    case TYPE.dead:
      return {
        kind: type === TYPE.suspect ? "suspect" : "dead",
        name: fields.name("Node"),
        incarnation: fields.integer("Incarnation"),
        from: fields.name("From"),
      };
    default:
      throw new WireError(`unknown message type ${type}`);
  }
}

function readSource(fields: Fields): Peer | undefined {
  return fields.integer("SourcePort") === 0 ? undefined : readPeer(fields, "SourceNode", "SourceAddr", "SourcePort");
}

/** @throws WireError when a part is missing */
export function readPeer(fields: Fields, nameKey: string, addressKey: string, portKey: string): Peer {
  const name = fields.name(nameKey);
  const address = fields.address(addressKey);
  const port = fields.integer(portKey, MAX_PORT);
  if (name === "" || address === "" || port === 0) throw new WireError("a member lacks its name, address or port");
  return { name, address, port };
}
