/** Remembers the volumes of a project's replicas for the time in which their services do not exist. */
import type { Config, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { REPLICA_VOLUMES_LABEL } from "../../model/stacks/project-volumes.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { labelIn, writeLabel } from "./paths-record.js";
import { lastingMounts } from "./replica-volumes.js";

type Recorded = readonly (readonly [service: string, mounts: readonly Mount[]])[];

/** @throws ClientError when the record is damaged, since an older volume would take the place of the right one */
export function earlierMounts(config: Config | undefined, deployed: readonly Service[]): Map<string, readonly Mount[]> {
  const recorded = read(labelIn(config, REPLICA_VOLUMES_LABEL));
  if (recorded) return merged(recorded, deployed);
  const name = config!.spec!.annotations!.name;
  throw new ClientError(
    `the label ${REPLICA_VOLUMES_LABEL} of config ${name} is damaged, so tsctl cannot tell which volumes the replicas used before; restore the label, or remove it and accept that a replica may get an older volume`,
  );
}

/** @throws ClientError */
export function rememberMounts(connection: Connection, stack: string, deployed: readonly Service[]): Promise<void> {
  return writeLabel(connection, stack, REPLICA_VOLUMES_LABEL, (text) => {
    const recorded = read(text);
    if (!recorded) return text;
    const entries = [...merged(recorded, deployed)].filter(([, mounts]) => mounts.length > 0);
    return entries.length > 0 ? JSON.stringify(entries) : undefined;
  });
}

function merged(recorded: Recorded, deployed: readonly Service[]): Map<string, readonly Mount[]> {
  const own = deployed.filter(({ spec }) => spec?.annotations?.labels[PRE_START_OF_LABEL] === undefined);
  return new Map([...recorded, ...own.map((one) => [nameOf(one), lastingMounts(one.spec)] as const)]);
}

function read(text = "[]"): Recorded | undefined {
  return attempt(() =>
    (JSON.parse(text) as Recorded).map(
      ([name, mounts]) => [name, mounts.map((one) => Mount.fromPartial(one))] as const,
    ),
  );
}
