/** Keeps the newest claim of each service with a single primary, so that it outlasts its task and the leader. */
import type { Endpoint, PrimaryClaim } from "../../api/generated/tswarm/v1/link.js";
import { newestClaim } from "../../model/readiness/primary-claims.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../resource-records.js";

interface StoredClaim {
  readonly serviceId: string;
  readonly claim: PrimaryClaim;
}

export const CLAIMS = new Records<StoredClaim>(
  "tswarm.primary-claim",
  "tswarm.StoredClaim",
  jsonCodec(),
  ({ serviceId }) => serviceId,
);

/** A faulty node must store neither a term that no task can outbid, nor a large record. */
const MAX_TERM = 2 ** 52;
const MAX_BYTES = 512;

export function putClaim(tx: RecordWriter, stored: StoredClaim): void {
  addExtension(tx, CLAIMS.kind);
  CLAIMS.put(tx, stored, MAX_BYTES);
}

/** Stores the claim of a row that the relay has accepted, unless it has that or a newer one. */
export async function storeClaim(store: Store, { serviceId, rotation }: Endpoint): Promise<void> {
  const claim = rotation?.claim;
  if (!claim || claim.term > MAX_TERM) return;
  const isNews = (read: StoreReader) => {
    const stored = CLAIMS.get(read, serviceId)?.claim;
    return read.get("service", serviceId) !== undefined && newestClaim([stored, claim]) !== stored;
  };
  if (store.view(isNews)) await store.update((tx) => isNews(tx) && putClaim(tx, { serviceId, claim }));
}
