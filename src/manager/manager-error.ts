import { join } from "node:path";
import { DiskError } from "../raft/disk/disk.js";
import { RaftStartError } from "../raft/node/boot.js";
import { RaftError } from "../raft/node/raft.js";
import { LogDamagedError } from "../raft/storage/log-storage.js";
import { KeyFileError } from "../security/at-rest/sealed-keys.js";
import { LogLockedError } from "../security/at-rest/unlock-key.js";
import { CertificateFilesError } from "../security/node-certificate/node-certificate.js";
import { CertificateError } from "../security/pki/certificate-error.js";

/** This error says in one line for people why a manager cannot start, or cannot continue. */
export class ManagerStartError extends Error {
  override readonly name = "ManagerStartError";
}

/**
 * Turns known errors into texts that say what to do; any other error is returned as it is.
 * @param folder the folder of the log
 * @param certificates the folder of the certificate files
 */
export function asStartError(
  error: unknown,
  folder: string,
  certificates = "the directory of the certificate files",
): unknown {
  if (error instanceof LogDamagedError) {
    return new ManagerStartError(
      `${join(folder, error.file)} is damaged at offset ${error.offset}: ${error.reason}. Nothing was changed. ${RECOVERY_ADVICE}`,
    );
  }
  if (error instanceof LogLockedError || error instanceof KeyFileError) {
    return new ManagerStartError(`${error.message}. Nothing was changed. ${RECOVERY_ADVICE}`);
  }
  if (error instanceof CertificateFilesError) {
    return new ManagerStartError(
      `${error.message}. Remove ${certificates}, and this manager will request a new certificate`,
    );
  }
  if (error instanceof CertificateError) {
    return new ManagerStartError(`the certificate issued to this manager is invalid: ${error.message}`);
  }
  if (error instanceof DiskError) return new ManagerStartError(`the Raft log in ${folder}: ${error.message}`);
  if (error instanceof RaftStartError || error instanceof RaftError) return new ManagerStartError(error.message);
  return error;
}

const RECOVERY_ADVICE =
  "If other managers are running, demote this one, empty its state directory and join it again. Otherwise, restore the directory from a backup.";
