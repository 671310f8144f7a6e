/** The notes on broken paths that the leader keeps in the status message of a ready node, where the clients of every release show them. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";

/** What separates the notes in a status message. */
export const NOTE_SEPARATOR = "; ";
/** A note names this many nodes at most, so that it fits a line. */
const MAX_NAMES = 3;
const PATH_NOTE = /^.+ cannot be reached from .+ by (?:UDP \d+|ESP)$/s;

/** Writes a note: "h3 cannot be reached from h1, h2 by UDP 4789". @param packets "UDP PORT" or "ESP" */
export function pathNote(name: string, from: readonly string[], packets: string): string {
  const more = from.length > MAX_NAMES ? ` and ${from.length - MAX_NAMES} more` : "";
  return `${name} cannot be reached from ${from.slice(0, MAX_NAMES).join(", ")}${more} by ${packets}`;
}

/** Returns the notes on a node's broken paths, one for each kind of tunnel. */
export function pathNotesOf({ status }: Node): readonly string[] {
  return (status?.message ?? "").split(NOTE_SEPARATOR).filter((note) => PATH_NOTE.test(note));
}
