/** Decides which nodes hold the blobs of the cluster's images, which blobs are copied, and which are removed. The module is pure. */

import type { Blob, ClusterImage } from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { PHRASE } from "../../../../model/status/sentences.js";

export const MAX_HOLDERS = 3;
/** How long a holder may be unfit before another node takes its place. A reboot or an upgrade takes less. */
export const REPLACE_AFTER_MS = 5 * 60_000;
/** How long a blob that no record names stays. After a restore of older records, pushing again then sends nothing. */
export const UNKNOWN_BLOB_MS = 60 * 60_000;

/** What a node has answered. */
export interface BlobInventory {
  readonly digests: ReadonlySet<string>;
  readonly freeBytes: number;
}

/** A node that can keep blobs. */
export interface Place {
  readonly id: string;
  readonly name: string;
  readonly isManager: boolean;
  readonly isDrained: boolean;
  /** "silent" is a node that is up, and whose last answer was a failure. */
  readonly state: "up" | "silent" | "down";
  /** Undefined unless the node is up and has answered. */
  readonly inventory: BlobInventory | undefined;
}

export interface Facts {
  readonly places: readonly Place[];
  readonly holders: readonly string[];
  /** The blobs of the images that were pushed, each once. */
  readonly blobs: readonly Blob[];
  readonly nowMs: number;
}

export interface Copy {
  readonly blob: Blob;
  readonly to: string;
}

/**
 * Chooses the holders. One stays until it has been unfit for a while and a fit node can take its place, so their number never falls by choice.
 * @param unfitSince since when each holder has been unfit, as the last call has returned it
 */
export function chooseHolders(
  { places, holders, blobs, nowMs }: Facts,
  unfitSince: ReadonlyMap<string, number>,
): { readonly holders: readonly string[]; readonly unfitSince: ReadonlyMap<string, number> } {
  const present = holders.flatMap((id) => places.find((place) => place.id === id) ?? []);
  const lacked = ({ inventory }: Place) => bytesOf(blobs.filter(({ digest }) => !inventory?.digests.has(digest)));
  const isFit = (place: Place) =>
    place.state === "up" && !place.isDrained && (!place.inventory || place.inventory.freeBytes >= lacked(place));
  const since = new Map(present.filter((one) => !isFit(one)).map(({ id }) => [id, unfitSince.get(id) ?? nowMs]));
  // Without any holder nothing can be pushed, so there is nothing to wait for.
  const areAllDown = present.every(({ state }) => state === "down");
  const overdue = [...since].filter(([, ms]) => areAllDown || nowMs - ms >= REPLACE_AFTER_MS).map(([id]) => id);
  const chosen = present.map(({ id }) => id);
  if (chosen.length === MAX_HOLDERS && overdue.length === 0) return { holders: chosen, unfitSince: since };
  const others = places
    .filter((place) => place.state === "up" && !chosen.includes(place.id))
    .map((place) => ({ ...place, isFit: isFit(place), lacked: lacked(place) }))
    .sort(
      (a, b) => +b.isFit - +a.isFit || +b.isManager - +a.isManager || a.lacked - b.lacked || (a.id < b.id ? -1 : 1),
    );
  for (const other of others) {
    if (chosen.length < MAX_HOLDERS) chosen.push(other.id);
    else if (overdue.length > 0 && (other.isFit || areAllDown)) chosen[chosen.indexOf(overdue.shift()!)] = other.id;
  }
  return { holders: chosen, unfitSince: since };
}

/** Lists the nodes that have a blob, holders first. */
export function sourcesOf({ places, holders }: Pick<Facts, "places" | "holders">, digest: string): readonly Place[] {
  const isHolder = ({ id }: Place) => holders.includes(id);
  return places.filter(({ inventory }) => inventory?.digests.has(digest)).sort((a, b) => +isHolder(b) - +isHolder(a));
}

/** Lists the copies that holders lack and that can be made now, those of the rarest blobs first. */
export function planCopies({ places, holders, blobs }: Facts): readonly Copy[] {
  const withBlobs = places.filter(({ inventory }) => inventory && inventory.digests.size > 0);
  const targets = places.filter(({ id, inventory }) => inventory && holders.includes(id));
  return blobs
    .map((blob) => ({ blob, count: withBlobs.filter(({ inventory }) => inventory!.digests.has(blob.digest)).length }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.count - b.count)
    .flatMap(({ blob }) =>
      targets
        .filter(({ inventory }) => !inventory!.digests.has(blob.digest) && inventory!.freeBytes >= blob.sizeBytes)
        .map(({ id }) => ({ blob, to: id })),
    );
}

/**
 * Plans what nodes remove. A blob that a record names is removed only from a node that is no holder, and only when every holder has it.
 * @param recorded the digests of the blobs of all records, those of prepared pushes included
 * @param dueMs when each other blob may be removed, as the last call has returned it
 */
export function planRemovals(
  { places, holders, nowMs }: Facts,
  recorded: ReadonlySet<string>,
  dueMs: ReadonlyMap<string, number>,
): { readonly removals: ReadonlyMap<string, readonly string[]>; readonly dueMs: ReadonlyMap<string, number> } {
  const inventories = holders.map((id) => places.find((place) => place.id === id)?.inventory);
  const isSafe = (digest: string) =>
    inventories.length > 0 && inventories.every((inventory) => inventory?.digests.has(digest));
  const due = new Map<string, number>();
  const removals = new Map<string, readonly string[]>();
  for (const { id, inventory } of places) {
    const digests = [...(inventory?.digests ?? [])].filter((digest) => {
      if (recorded.has(digest)) return !holders.includes(id) && isSafe(digest);
      due.set(digest, dueMs.get(digest) ?? nowMs + UNKNOWN_BLOB_MS);
      return due.get(digest)! <= nowMs;
    });
    if (digests.length > 0) removals.set(id, digests);
  }
  return { removals, dueMs: due };
}

export type Copies = Pick<ClusterImage, "holderIds" | "problem" | "problemNodes" | "isLost">;

/** Describes the copies of one image. @param failureOf returns why the last copy of a blob has failed */
export function describeCopies(
  facts: Pick<Facts, "places" | "holders" | "blobs">,
  failureOf: (copy: Copy) => string | undefined,
): Copies {
  const { places, holders, blobs } = facts;
  const lackedBy = ({ inventory }: Place) => blobs.filter(({ digest }) => !inventory?.digests.has(digest));
  const holderIds = places.filter((place) => place.inventory && lackedBy(place).length === 0).map(({ id }) => id);
  const lacking = places.filter(({ id }) => holders.includes(id) && !holderIds.includes(id));
  const away = lacking.flatMap(({ id, name, state }) =>
    state === "up" ? [] : { id, text: `node ${name} ${state === "down" ? "is down" : "does not answer"}` },
  );
  if (blobs.some(({ digest }) => sourcesOf(facts, digest).length === 0)) {
    const { problem, problemNodes } = joined(away);
    const lost = problem ? `no copy is available (${problem})` : "no node has one of the image's layers";
    return { holderIds, problem: `${lost}: ${PHRASE.pushAgain}`, problemNodes, isLost: true };
  }
  const failures = lacking.flatMap((place) => {
    const { id, name, inventory } = place;
    if (!inventory) return [];
    if (lackedBy(place).some(({ sizeBytes }) => sizeBytes > inventory.freeBytes))
      return { id, text: `node ${name} lacks disk space` };
    const [failure] = lackedBy(place).flatMap((blob) => failureOf({ blob, to: id }) ?? []);
    return failure === undefined ? [] : { id, text: `the copy to node ${name} failed: ${failure}` };
  });
  return { holderIds, ...joined([...away, ...failures]) };
}

function joined(faults: readonly { id: string; text: string }[]): Pick<Copies, "problem" | "problemNodes"> {
  return { problem: faults.map(({ text }) => text).join(", "), problemNodes: { ids: faults.map(({ id }) => id) } };
}

export function bytesOf(blobs: readonly Blob[]): number {
  return blobs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
