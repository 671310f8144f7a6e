/** Changes the addresses of sets that rules use, and leaves the rules as they are. */
import { ipToBytes } from "../../native-bindings/address-text.js";
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import type { SetElement } from "../../native-bindings/nftables/objects.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import type { ChangingSet } from "./address-set.js";

export interface SetChange {
  readonly set: ChangingSet;
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/**
 * Writes the changes in one transaction. An address may be there already, or be gone already.
 * @throws NftTransactionError, with ENOENT if a set is missing
 */
export function changeSets(socket: NftSocket, table: string, changes: readonly SetChange[]): void {
  const elementsOf = (addresses: readonly string[]): SetElement[] => addresses.map((one) => ({ key: ipToBytes(one) }));
  const batch = new NftBatch();
  for (const { set, added, removed } of changes) {
    const id = { family: set.family, table, name: set.name };
    // The kernel refuses to delete an element that it does not have.
    batch.addElements(id, elementsOf([...added, ...removed]));
    if (removed.length > 0) batch.deleteElements(id, elementsOf(removed));
  }
  socket.commit(batch);
}

/**
 * Gives a set exactly its wanted addresses, after another program may have changed it.
 * @returns the number of addresses that were wrong
 * @throws NetlinkError, with ENOENT if the set is missing; NftTransactionError
 */
export function restoreSet(socket: NftSocket, table: string, set: ChangingSet): number {
  const id = { family: set.family, table, name: set.name };
  const [found, wanted] = [socket.elements(id), set.definition().elements];
  const [missing, extra] = [without(wanted, found), without(found, wanted)];
  const batch = new NftBatch();
  if (missing.length > 0) batch.addElements(id, missing);
  if (extra.length > 0) batch.deleteElements(id, extra);
  socket.commit(batch);
  return missing.length + extra.length;
}

function without(elements: readonly SetElement[], others: readonly SetElement[]): readonly SetElement[] {
  const textOf = ({ key }: SetElement): string => Buffer.from(key ?? []).toString("hex");
  const known = new Set(others.map(textOf));
  return elements.filter((element) => !known.has(textOf(element)));
}
