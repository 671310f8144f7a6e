/** Tells the writes that end a hold from those that leave it. The module is pure. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { HeldService } from "../../../../api/generated/tswarm/v1/recovery.js";
import type { StoreReader } from "../../../../store/tables.js";
import { digestOf, readDigest } from "./service-digest.js";

/**
 * Whether an update deploys a held service again. Any other, such as scaling or a new label, builds on the recovered
 * specification, which may lack an allow list or have an old password.
 */
export function deploysAgain(held: HeldService, stored: Service, written: Service, read: StoreReader): boolean {
  if (held.isBeingDeployed) return true;
  if (held.isUnconfirmed) return false;
  const [before, after] = [readDigest(digestOf(stored, read)), readDigest(digestOf(written, read))];
  const repeatsSettings = after.settings === (held.newerDigest || before.settings);
  const changesTasks = after.tasks !== before.tasks;
  return repeatsSettings && (held.hasNewerTasks ? changesTasks : held.newerDigest !== "");
}
