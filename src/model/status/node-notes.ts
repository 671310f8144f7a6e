/**
 * What the leader says in a node's status: that tunnels to it are broken, that it has a clone, that it restarts, or
 * that its handshakes fail. The status has this as data, and as a message. A status that 0.5.0 has stored, or that
 * Docker's leader has passed on, has only the message, so its words must not change. The module is pure.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { PathNote } from "../../api/generated/tswarm/v1/node_report.js";
import { checksumOf } from "./sentence-table.js";
import { says } from "./sentences.js";

/** What separates the notes in a status message. */
export const NOTE_SEPARATOR = "; ";
export const RESTARTING_TEXT = "tswarmd is restarting";
/** A note names this many nodes at most, so that it fits a line. */
const MAX_NAMES = 3;
const PATH_NOTE = /^.+ cannot be reached from .+ by (UDP \d+|ESP)$/s;
/** The last kind is for handshakes that fail during a rotation of the root CA. */
const KINDS = ["plain", "clone", "restarting", "handshake", "rotation-handshake"] as const;

/** `text` is the message without the notes on broken paths, and `kind` says what it is about. */
export interface NodeNotes {
  readonly kind: (typeof KINDS)[number];
  readonly text: string;
  readonly paths: readonly PathNote[];
}

/** Writes a note: "h3 cannot be reached from h1, h2 by UDP 4789". @param packets "UDP PORT" or "ESP" */
export function pathNote(name: string, from: readonly string[], packets: string): string {
  const more = from.length > MAX_NAMES ? ` and ${from.length - MAX_NAMES} more` : "";
  return `${name} cannot be reached from ${from.slice(0, MAX_NAMES).join(", ")}${more} by ${packets}`;
}

export function writeNodeNotes(report: NodeNotes): Pick<NodeStatus, "message" | "report"> {
  const message = [report, ...report.paths].flatMap(({ text }) => text || []).join(NOTE_SEPARATOR);
  return { message, report: message === "" ? undefined : { ...report, checksum: checksumOf(message, "") } };
}

/** Data that is stale or of an unknown kind is ignored. */
export function readNodeNotes({ message = "", report }: Partial<NodeStatus> = {}): NodeNotes {
  const kind = report?.checksum === checksumOf(message, "") && KINDS.find((one) => one === report.kind);
  if (kind) return { kind, text: report.text, paths: report.paths };
  // Docker writes only the message, and a status of 0.5.0 has no more.
  const notes = message.split(NOTE_SEPARATOR).map((text) => ({ text, packets: PATH_NOTE.exec(text)?.[1] ?? "" }));
  const text = notes.flatMap((note) => (!note.packets && note.text) || []).join(NOTE_SEPARATOR);
  const paths = notes.filter(({ packets }) => packets);
  return { kind: says(text, "clonedNode") ? "clone" : text === RESTARTING_TEXT ? "restarting" : "plain", text, paths };
}

/** Returns why a node cannot connect to the managers, if its TLS handshakes fail. */
export function handshakeFailureOf({ status }: Node): string | undefined {
  const { kind, text } = readNodeNotes(status);
  return kind === "handshake" || kind === "rotation-handshake" ? text : undefined;
}

/** Returns the notes on a node's broken paths, one for each kind of tunnel. */
export function pathNotesOf({ status }: Node): readonly string[] {
  return readNodeNotes(status).paths.map(({ text }) => text);
}
