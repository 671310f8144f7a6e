/** Who made a change: how a client names its user to the manager, and how people read an author. */
import type { Author } from "../../api/generated/tswarm/v1/history.js";

/** The key in a call's metadata that names its author. A manager reads it only on its control socket. */
export const AUTHOR_KEY = "tswarm-author";
const MAX_NAME_LENGTH = 128;
const ENCODED = /^([a-z]{1,16}):([\w-]*)$/;

/** An author as a client knows it; the manager adds the node. */
export type AuthorName = Pick<Author, "name" | "kind">;

/** Encodes an author for a header, which takes only ASCII. */
export function encodeAuthor({ kind, name }: AuthorName): string {
  return `${kind}:${Buffer.from(name.slice(0, MAX_NAME_LENGTH)).toString("base64url")}`;
}

/** @returns undefined for a value that {@link encodeAuthor} has not made */
export function decodeAuthor(value: unknown): AuthorName | undefined {
  const match = typeof value === "string" ? ENCODED.exec(value) : null;
  if (!match) return undefined;
  const name = Buffer.from(match[2]!, "base64url").toString().slice(0, MAX_NAME_LENGTH);
  return { kind: match[1]!, name: name.replace(/\p{C}/gu, "?") };
}

/** Returns "alice on h1" for a local user, "certificate ci" or "token ops" for others, and nothing for the cluster itself. */
export function authorText(author: Author | undefined): string {
  if (!author) return "";
  const { name, kind, node } = author;
  if (name === "") return `a client on ${node}`;
  return kind === "user" ? `${name} on ${node}` : `${kind} ${name}`;
}
