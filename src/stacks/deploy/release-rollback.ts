/** Returns a stack to one of its releases. The leader plans and writes each service, since only it has the digests; the order is kept here. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { CheckChangesRequest } from "../../api/generated/tswarm/v1/planner.js";
import {
  ServiceRollback_Action as Action,
  type Release,
  ReleasesService,
  type ServiceRollback,
} from "../../api/generated/tswarm/v1/releases.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { planRollback } from "../../client/history/releases.js";
import { listServices } from "../../client/objects.js";
import { retryOnConflict } from "../../client/retry-on-conflict.js";
import { tryChanges } from "../../client/route-warnings.js";
import type { Dependency } from "../stack.js";
import { remove } from "./clean-up.js";
import { checkSpec } from "./concurrent-changes.js";
import { type DeployOptions, untilRemovedTasksStop } from "./deploy.js";
import { planHandovers, stoppedPredecessors } from "./handover-plan.js";
import { Handovers } from "./handovers.js";
import { nameOf } from "./live-stack.js";
import type { Handover, ServicePlan } from "./plan.js";
import { Rollout } from "./rollout.js";
import type { Naming } from "./service-fields.js";

export interface RollbackStep extends ServiceRollback {
  /** The service in the cluster; undefined when it was removed. */
  readonly live: Service | undefined;
}

export interface RollbackPlan {
  readonly release: Release;
  readonly steps: readonly RollbackStep[];
  readonly handovers?: readonly Handover[];
}

const BY_ID: Naming = { network: (id) => id, payload: (id) => id };

/** @param number 0 for the release before the present one @throws ClientError when the release cannot be restored */
export async function readRollbackPlan(connection: Connection, stack: string, number: number): Promise<RollbackPlan> {
  const live = new Map((await listServices(connection)).map((service) => [nameOf(service), service]));
  const { release, services } = await planRollback(connection, stack, number);
  const plan = { release: release!, steps: services.map((step) => ({ ...step, live: live.get(step.name) })) };
  const leaving = removalsOf(plan.steps).map(({ name }) => live.get(name)!);
  return { ...plan, handovers: planHandovers(servicePlans(plan), leaving) };
}

export function isWritten({ action }: RollbackStep): boolean {
  return action === Action.UPDATE || action === Action.CREATE;
}

/** Has the leader try all changes. @returns the warnings about routes @throws ClientError that names what would be refused */
export async function checkRollback(
  connection: Connection,
  { steps, handovers }: RollbackPlan,
): Promise<readonly string[]> {
  // No object's id has a space in it.
  const services = steps
    .filter(isWritten)
    .map(({ name, live, spec }) => ({ ...Service.fromPartial({ id: live?.id ?? `new ${name}` }), spec }));
  const removed = { serviceIds: removalsOf(steps).map(({ id }) => id) };
  const request = {
    ...CheckChangesRequest.fromPartial({ removed }),
    services: [...stoppedPredecessors(handovers), ...services],
  };
  const { refusals, routes } = await tryChanges(connection, request, false);
  if (refusals.length === 0) return routes?.warnings ?? [];
  throw new ClientError(
    `nothing was changed: ${refusals.map(({ name, reason }) => `service ${name}: ${reason}`).join("; ")}`,
  );
}

/** Writes the services in the release's order, and then removes those that were added since. @throws ClientError */
export async function rollBackStack(connection: Connection, plan: RollbackPlan, options: DeployOptions): Promise<void> {
  const { stack, number } = plan.release;
  const restore = ({ name, live }: ServicePlan) =>
    retryOnConflict(`service ${name}`, live ?? Service.fromPartial({}), {
      async write({ meta, spec }) {
        if (live?.spec && spec) checkSpec(name, live.spec, spec, BY_ID);
        const request = { stack, number, name, serviceVersion: meta?.version };
        return (await connection.call(ReleasesService.restoreService, request)).serviceId;
      },
      reread: async () =>
        live &&
        (await connection.call(ControlService.getService, { serviceId: live.id, insertDefaults: false })).service,
    });
  const references = { network: String, secret: missing, config: missing };
  const order = { stack, services: servicePlans(plan), handovers: plan.handovers };
  const writeOf = ({ name }: ServicePlan) => ({
    $case: "restore" as const,
    value: { stack, number, name, serviceVersion: undefined },
  });
  const handovers = new Handovers(connection, order, writeOf, options);
  await new Rollout(
    connection,
    order,
    { references, naming: BY_ID },
    {
      ...options,
      restore,
      makeWay: (next) => handovers.makeWayFor(next),
      changed: (service, action) => options.did({ kind: "service", ...service, action }),
    },
  ).run();
  const removals = removalsOf(plan.steps);
  for (const service of removals) if (await remove(connection, service)) options.did({ ...service, action: "removed" });
  if (removals.length > 0 && !options.detach) await untilRemovedTasksStop(connection, stack, options);
}

/** A release has the ids of its secrets and configs, so none is looked up by its name. */
function missing(name: string) {
  return { id: "", name };
}

function removalsOf(steps: readonly RollbackStep[]) {
  return steps.flatMap(({ action, name, live }) =>
    action === Action.REMOVE && live ? { kind: "service" as const, id: live.id, name } : [],
  );
}

/** A service waits only for those that are written too: one that is down for another reason must not hold a rollback back. */
function servicePlans({ release, steps }: RollbackPlan): readonly ServicePlan[] {
  const written = new Set(steps.filter(isWritten).map(({ name }) => name));
  return steps
    .filter((step) => isWritten(step) || step.action === Action.KEEP)
    .map(({ name, action, spec, live }) => {
      const dependsOn = (release.origin?.dependencies ?? [])
        .filter(({ service, needs }) => service === name && written.has(needs))
        .map(({ needs, condition, isOptional }) => ({ service: needs, condition, isOptional }) as Dependency);
      const wanted = { name, spec: spec!, hasReplicas: true, dependsOn };
      return { name, wanted, live, changes: [], action: action === Action.KEEP ? "keep" : live ? "update" : "create" };
    });
}
