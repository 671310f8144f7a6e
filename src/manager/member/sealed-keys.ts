/** The sealed keys of a manager are those that seal its log, and that of its certificate. One unlock key opens both. */
import type { SealedLogStorage } from "../../raft/storage/disk-log-storage.js";
import type { KeyFile } from "../../security/at-rest/key-file.js";
import type { SealedKeys } from "../autolock/unlock-key-watcher.js";
import type { ManagerCertificate } from "./manager-certificate.js";

/** A version that no unlock key has. It forces resealing when only one of the log's keys and the certificate's key is sealed. */
const NO_VERSION = -1;

/**
 * Combines the log's keys and the certificate's key. They are resealed one after the other, so a crash may leave them different; that counts as a
 * pending change.
 */
export function sealedKeys(
  keys: KeyFile,
  storage: SealedLogStorage,
  certificate: Pick<ManagerCertificate, "isSealed" | "reseal">,
): SealedKeys {
  return {
    get isLocked() {
      return keys.isLocked || certificate.isSealed;
    },
    get version() {
      return keys.isLocked === certificate.isSealed ? keys.kekVersion : NO_VERSION;
    },
    async reseal(kek, version) {
      // The log's keys decide when the manager starts: at each step, the certificate's key opens with the same unlock key, or without one.
      if (certificate.isSealed) await certificate.reseal(undefined);
      await keys.reseal(kek, version === NO_VERSION ? keys.kekVersion : version);
      if (kek) await certificate.reseal(kek);
      await storage.rotateKey();
    },
  };
}
