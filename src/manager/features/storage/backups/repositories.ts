/** Finds the target of a volume, and what opens its repository there. The functions read the store and nothing else. */
import type { Secret } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import type { Repository } from "../../../../api/generated/tswarm/v1/restic.js";
import { BACKUP_LABEL } from "../../../../model/backups/labels.js";
import { repositoryAt } from "../../../../model/backups/repository.js";
import { BackupSettingError } from "../../../../model/backups/setting-error.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { orInvalid } from "../../../calls/refusals.js";
import { makerAt } from "./maker-identity.js";
import { chosenTarget, volumePolicies } from "./policies.js";
import { TARGETS } from "./records.js";
import { targetsWithBackups } from "./restorable.js";

/**
 * Returns the target that is asked for; else the one that the volume's labels name, the only one that has its backups, or the only one.
 * @param volume empty for the cluster's own state
 * @throws StatusError
 */
export function targetFor(read: StoreReader, volume: string, asked = ""): BackupTarget {
  return targetAmong(read, volume, asked, targetsWithBackups(read, volume));
}

/** Does the same as {@link targetFor} for a new backup, for which the backups on read-only targets do not count. @throws StatusError */
export function targetForBackup(read: StoreReader, volume: string, asked: string): BackupTarget {
  const used = targetsWithBackups(read, volume).filter((name) => !TARGETS.get(read, name)!.isReadOnly);
  return targetAmong(read, volume, asked, used);
}

function targetAmong(read: StoreReader, volume: string, asked: string, used: readonly string[]): BackupTarget {
  const labelled = volumePolicies(read).get(volume)?.labels[BACKUP_LABEL.target]?.trim();
  const named = asked || labelled || (used.length === 1 ? used[0]! : "");
  const { target, problem } = chosenTarget(read, named);
  if (problem === "") return TARGETS.get(read, target)!;
  throw named === "" ? failedPrecondition(problem) : notFound(problem);
}

/** @param volume empty for the cluster's own state @throws StatusError when a secret of the target is missing or unfit */
export function repositoryOf(read: StoreReader, target: BackupTarget, volume: string): Repository {
  const { repository: location, passwordSecret, environmentSecret, fileSecrets, options } = target;
  const dataOf = (name: string) => secretNamed(read, name).spec!.data;
  const key = dataOf(passwordSecret);
  const environment = environmentSecret === "" ? undefined : dataOf(environmentSecret);
  const files = Object.fromEntries(Object.entries(fileSecrets).map(([purpose, name]) => [purpose, dataOf(name)]));
  const place = { location, key, environment, files, options };
  return {
    ...orInvalid(BackupSettingError, () => repositoryAt(place, volume)),
    isReadOnly: target.isReadOnly,
    maker: makerAt(read, target),
  };
}

/** @throws StatusError */
export function secretNamed(read: StoreReader, name: string): Secret {
  const [secret] = read.find("secret", "name", nameKey(name));
  if (!secret) throw notFound(`secret ${name} not found: create it with "tsctl secret create"`);
  if (secret.spec?.driver?.name || secret.spec?.templating?.name) {
    throw invalidArgument(`secret ${name} has a driver or is a template; a backup target needs a plain secret`);
  }
  return secret;
}
