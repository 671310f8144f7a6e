/** Keeps the secrets of targets on the managers: no service gets one, and none is removed while its target is there. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { secretsOfTask, serviceGiven } from "../../../task-rules/given-secrets.js";
import { routeSecrets } from "../../ingress/route-secrets.js";
import { TARGETS } from "./records.js";

/** Lists the names of a target's secrets. */
export function secretsOf({ passwordSecret, environmentSecret, fileSecrets }: BackupTarget): readonly string[] {
  return [passwordSecret, environmentSecret, ...Object.values(fileSecrets)].filter((name) => name !== "");
}

function targetUsing(read: StoreReader, secretName: string): BackupTarget | undefined {
  return TARGETS.all(read).find((target) => secretsOf(target).map(nameKey).includes(nameKey(secretName)));
}

/** @returns the services that use the secret for backups, which none does @throws StatusError (INVALID_ARGUMENT) */
export function checkSecretRemoval(read: StoreReader, name: string): readonly never[] {
  const target = targetUsing(read, name);
  if (target) throw invalidArgument(`secret '${name}' is in use by backup target ${target.name}`, { kind: "in-use" });
  return [];
}

/** Refuses a service that would bring a target's secret to a node. @throws StatusError (INVALID_ARGUMENT) */
export function checkNoTargetSecret(read: StoreReader, spec: ServiceSpec): void {
  if (TARGETS.all(read).length === 0) return;
  for (const name of secretsOfService(read, spec)) {
    const target = targetUsing(read, name);
    if (!target) continue;
    throw invalidArgument(
      `secret ${name} belongs to backup target ${target.name}, and only managers may have it; give the service another secret`,
    );
  }
}

/** Refuses a target whose secrets a service has, or may get again by a rollback. @throws StatusError (FAILED_PRECONDITION) */
export function checkSecretsUnused(read: StoreReader, target: BackupTarget): void {
  const given = serviceGiven(read, secretsOf(target), (spec) => secretsOfService(read, spec));
  if (!given) return;
  throw failedPrecondition(
    `cannot use secret ${given.secret} for a backup target, because the secret has been given to service ${given.service}; ` +
      "services must not be able to read a target's secrets; create a separate secret for the target",
  );
}

function secretsOfService(read: StoreReader, spec: ServiceSpec | undefined): readonly string[] {
  return [...secretsOfTask(read, spec?.task), ...routeSecrets(read, spec)];
}
