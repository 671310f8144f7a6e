/** Warns when the checkout's read-only files differ from those that the containers of a takeover have mounted. */
import { posix } from "node:path";
import { fileDigest } from "../../model/stacks/project-files-archive.js";
import { shortList } from "../compose/warnings.js";
import type { CheckoutEntry } from "./checkout.js";
import { onNodeText } from "./facts.js";
import type { FolderInput } from "./path-stores.js";

/** A checkout on another machine may be older than the server's, or lack what git ignores. @returns warnings */
export function takeoverDifferences(
  name: string,
  entries: readonly CheckoutEntry[],
  source: string | undefined,
  { inPlace, checkout, facts }: FolderInput,
): string[] {
  const digests = inPlace?.mounted?.get(source ?? "")?.digests;
  if (!inPlace || !digests) return [];
  const top = entries[0]!.path;
  const own = new Map(entries.map((entry) => [posix.relative(top, entry.path), entry]));
  const differing = Object.entries(digests).flatMap(([path, digest]) => {
    const entry = own.get(path);
    const data = entry && checkout.read(entry);
    // What the checkout has and does not send, such as a writable folder inside, reaches the tasks in another way.
    const isSame = entry
      ? data && fileDigest({ kind: "file", data }) === digest
      : checkout.entry(posix.join(top, path));
    return isSame ? [] : path ? `${name}/${path}` : name;
  });
  const there = `${source}${onNodeText(facts, inPlace.nodeId)}`;
  return differing.length > 0
    ? [
        `${shortList(differing)} is missing here or differs from ${there}; the tasks will get this folder's version, so compare the two first`,
      ]
    : [];
}
