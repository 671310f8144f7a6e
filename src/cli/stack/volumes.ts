/** Warns of what a deployment or a removal means for a stack's volumes: missing, renamed, restored or left behind. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { DeploymentsService } from "../../api/generated/tswarm/v1/deployments.js";
import { lostMigrationsText } from "../../model/backups/lost-schema-migrations.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { mayHaveVolumes, namesVolumes, slotUser, volumeUses } from "../../model/volumes/volume-use.js";
import { mountsOf } from "../../model/workload.js";
import { findBackups } from "../../operations/backups/calls.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes, serviceName } from "../../operations/objects.js";
import { findVolumes } from "../../operations/volumes/find-volumes.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { LiveObjects } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import {
  type FormerStack,
  formerStacks,
  renamedProjectWarning,
  renameWarning,
} from "../../stacks/deploy/renamed-stack.js";

/** Returns a warning for each external volume that a new or changed service mounts and that no node has. */
export async function missingExternalVolumes(connection: Connection, stack: Stack, plan: StackPlan): Promise<string[]> {
  const mounted = plan.services
    .filter(({ action }) => action !== "keep")
    .flatMap(({ wanted }) => volumeUses(slotUser("", wanted.spec, 1)).map(({ name }) => name));
  const external = (stack.externalVolumes ?? []).filter((name) => mounted.includes(name));
  if (external.length === 0) return [];
  const [nodes, { pins }] = await Promise.all([listNodes(connection), listPins(connection)]);
  const listing = await findVolumes(connection, nodes).catch((error: unknown) => {
    if (!refusalOf(error, "docker-leader")) throw error;
  });
  if (!listing)
    return [
      `tsctl cannot check that these external volumes exist: ${external.join(", ")}; the leader of the managers still runs Docker; a volume that does not exist is created empty`,
    ];
  const { volumes, problems } = listing;
  const known = new Set([...volumes, ...pins.filter(({ hasData }) => hasData)].map(({ name }) => name));
  const where = problems.length === 0 ? "no node has" : "no reachable node has";
  return external
    .filter((name) => !known.has(name))
    .map(
      (name) =>
        `${where} the external volume ${name}, so an empty volume with that name will be created; to see which volumes exist, run "tsctl volume ls"`,
    );
}

/** Warns if restoring a backup has undone schema migrations. A leader that runs Docker cannot tell. */
export async function schemaLossWarnings(connection: Connection, stack: string): Promise<readonly string[]> {
  const answer = await unlessFailed(connection.call(DeploymentsService.listLostMigrations, { stack }));
  return answer?.migrations.length ? [lostMigrationsText(answer.migrations)] : [];
}

/** Returns one warning for a new stack that looks like another one under a new name. It is a guess, so no failure stops the deployment. */
export async function renamedStackWarnings(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
): Promise<string[]> {
  const specs = plan.services.map(({ wanted }) => wanted.spec);
  const isNew = plan.services.every(({ action }) => action === "create");
  if (!isNew || !specs.some(({ task, annotations }) => namesVolumes(task, annotations))) return [];
  const pins = await unlessFailed(listPins(connection));
  for (const former of pins ? formerStacks(plan.stack, specs, live.services, pins) : []) {
    if (await hasItsVolumes(connection, former)) {
      if (hasComposeMeaning(specs[0]!.annotations?.labels)) return [renamedProjectWarning(plan.stack, former)];
      return [renameWarning(plan.stack, former, await targetFlags(connection, former))];
    }
  }
  return [];
}

/** Checks by their labels that the volumes are the former stack's: "blog_db_data" may be of "blog_db" or "blog". */
async function hasItsVolumes(connection: Connection, { name, volumes }: FormerStack): Promise<boolean> {
  const listing = await unlessFailed(
    listNodes(connection).then((nodes) => findVolumes(connection, nodes, volumes[0]!.from)),
  );
  if (!listing || listing.problems.length > 0) return true;
  return listing.volumes.some(({ labels }) => labels[STACK_LABEL] === name);
}

/** Prefers the target that has the former stack's backups. @returns undefined without a target to write to */
async function targetFlags(connection: Connection, { volumes }: FormerStack): Promise<readonly string[] | undefined> {
  const { targets = [], statuses = [] } = (await findBackups(connection)) ?? {};
  const writable = targets.filter(({ isReadOnly }) => !isReadOnly).map(({ name }) => name);
  const used = statuses.find(({ volume, target }) => volume === volumes[0]!.from && writable.includes(target));
  const target = used?.target ?? writable[0];
  if (target === undefined) return undefined;
  return targets.length > 1 ? ["--target", target] : [];
}

/** Returns a line for each pinned volume of a stack's services, which stays when they are removed. */
export async function stayingVolumes(connection: Connection, services: readonly Service[]): Promise<readonly string[]> {
  if (!services.some(({ spec }) => mayHaveVolumes(spec))) return [];
  const ids = new Set(services.map(({ id }) => id));
  const { pins, uses } = await listPins(connection);
  const nodeNames = new Map(pins.map(({ name, nodeName, nodeId }) => [name, nodeId === "" ? "" : nodeName]));
  const names = new Set(uses.filter(({ serviceId }) => ids.has(serviceId)).map(({ volume }) => volume));
  return [...names].map((name) => {
    const place = nodeNames.get(name) ? `stays on node ${nodeNames.get(name)}` : "is kept";
    return `volume ${name} ${place}${anonymousUse(name, services)}`;
  });
}

/** Says whose an anonymous volume is. After a takeover, only the next `tsctl up` mounts it again. */
function anonymousUse(name: string, services: readonly Service[]): string {
  const mounts = services.flatMap((service) => mountsOf(service.spec).map((mount) => ({ service, ...mount })));
  const used = ANONYMOUS_NAME.test(name) && mounts.find(({ source }) => source === name);
  return used
    ? `: ${serviceName(used.service)} stores its ${used.target} in this anonymous volume, which a new container of docker compose would not mount`
    : "";
}
