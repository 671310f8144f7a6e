/** Keeps the secrets of targets on the managers: no service gets one, and none is removed while its target is there. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { BackupTarget } from "../../api/generated/tswarm/v1/backups.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { routeSecrets } from "../ingress/route-secrets.js";
import { isOver } from "../task-life.js";
import { specDependencies } from "../task-references.js";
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
  if (target) throw invalidArgument(`secret '${name}' is in use by backup target ${target.name}`);
  return [];
}

/** Refuses a service that would bring a target's secret to a node. @throws StatusError (INVALID_ARGUMENT) */
export function checkNoTargetSecret(read: StoreReader, spec: ServiceSpec): void {
  if (TARGETS.all(read).length === 0) return;
  for (const name of secretsOfService(read, spec)) {
    const target = targetUsing(read, name);
    if (!target) continue;
    throw invalidArgument(
      `secret ${name} belongs to backup target ${target.name}, and only managers may have it: give the service another secret`,
    );
  }
}

/** Refuses a target whose secrets a service has, or may get again by a rollback. @throws StatusError (FAILED_PRECONDITION) */
export function checkSecretsUnused(read: StoreReader, target: BackupTarget): void {
  const own = secretsOf(target).map(nameKey);
  const check = (service: string | undefined, names: readonly string[]) => {
    const name = names.find((one) => own.includes(nameKey(one)));
    if (name === undefined) return;
    throw failedPrecondition(
      `secret ${name} has been given to service ${service}, and only managers may have a target's secrets: create another one`,
    );
  };
  for (const { spec, previousSpec } of read.all("service")) {
    check(spec?.annotations?.name, [...secretsOfService(read, spec), ...secretsOfService(read, previousSpec)]);
  }
  for (const task of read.all("task")) {
    if (!isOver(task)) check(task.serviceAnnotations?.name, secretsOfTask(read, task.spec));
  }
}

function secretsOfService(read: StoreReader, spec: ServiceSpec | undefined): readonly string[] {
  return [...secretsOfTask(read, spec?.task), ...routeSecrets(read, spec)];
}

function secretsOfTask(read: StoreReader, task: TaskSpec | undefined): readonly string[] {
  const needs = task ? specDependencies(task).filter(({ kind }) => kind === "secret") : [];
  return needs.flatMap(({ id }) => read.get("secret", id)?.spec?.annotations?.name ?? []);
}
