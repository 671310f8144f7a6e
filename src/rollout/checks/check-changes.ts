/** Has the leader validate everything that a deployment would write, before its first change. */

import { Config, Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { SecretSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type CheckChangesRequest, PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { needsPortOf } from "../../model/ports/port-clashes.js";
import { secretNamed, secretVariablesOf } from "../../model/secrets/secret-variables.js";
import { readWorkload } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { tryChanges, warningsIn } from "../../operations/warnings/route-warnings.js";
import { stoppedOldServices } from "../plan/handover-plan.js";
import type { LiveObjects } from "../plan/live-stack.js";
import type { PayloadKind } from "../plan/payload-versions.js";
import { routeSecrets } from "../plan/payload-versions.js";
import { changesAnything, type ServicePlan, type StackPlan, startRounds } from "../plan/plan.js";
import { namingOf, referencesOf, withIds } from "../plan/references.js";
import { mergedSpec, replacesTasks } from "../plan/service-change.js";
import type { PlanWarning } from "./check-volumes.js";
import { Refusal } from "./refusal.js";

/** How many refusals a message has, so that a mistake in a block that all services share does not fill the screen. */
const MAX_SHOWN = 10;

/**
 * Checks a plan. If the client may not ask for that, each change is checked as it is made.
 * @param ignoreOrder whether services are written without waiting for those that they depend on
 * @param isPruned whether the services that are not in the file are removed afterwards
 * @returns the warnings about HTTP routes and addresses
 * @throws ClientError that names the objects that would be refused
 */
export async function checkChanges(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
  ignoreOrder = false,
  isPruned = false,
): Promise<readonly PlanWarning[]> {
  if (!changesAnything(plan) && !(isPruned && plan.orphans.length > 0)) return [];
  const serviceIds = isPruned ? orphanIds(plan) : [];
  const request = { ...changesOf(plan, live, ignoreOrder), removed: { serviceIds } };
  const answer = await tryChanges(connection, request);
  const { refusals } = answer;
  const changes = plan.services.map((one) => ({ current: one.live, spec: one.wanted.spec }));
  if (refusals.length === 0) {
    return [
      ...warningsIn(answer, changes).map((text) => ({ text, stalls: [] })),
      ...(answer.notes?.lines ?? []).map((text) => ({ text, stalls: [], isGuess: true })),
    ];
  }
  const shown = refusals.slice(0, MAX_SHOWN).map(({ kind, name, reason }) => `${kind} ${name}: ${reason}`);
  const more = refusals.length > MAX_SHOWN ? [`and ${refusals.length - MAX_SHOWN} more`] : [];
  throw new Refusal([...shown, ...more]);
}

/**
 * Asks which networks of the stack are short of addresses after the deployment, also if it changes nothing.
 * @returns no warnings if the call fails
 */
export async function addressWarnings(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
  isPruned: boolean,
): Promise<readonly string[]> {
  const { networks, services } = changesOf(plan, live, true);
  const kept = plan.services.flatMap((one) => (one.action === "keep" && one.live) || []);
  const request = {
    networks,
    services: [...services, ...kept.map(({ id, spec }) => ({ ...Service.fromPartial({ id }), spec }))],
    updatedServiceIds: plan.services.flatMap((one) => (one.live && replacesTasks(one.changes) ? one.live.id : [])),
    removedServiceIds: isPruned ? orphanIds(plan) : [],
  };
  return (await unlessFailed(connection.call(PlannerService.checkAddresses, request)))?.warnings ?? [];
}

function orphanIds({ orphans }: StackPlan): readonly string[] {
  return orphans.filter(({ kind }) => kind === "service").map(({ id }) => id);
}

function changesOf(plan: StackPlan, live: LiveObjects, ignoreOrder: boolean): CheckChangesRequest {
  const made = new Map<string, string>();
  // The space keeps a made-up id from matching a real one.
  const newId = (kind: string, name = ""): string => {
    made.set(`${kind} ${name}`, `new ${name}`);
    return `new ${name}`;
  };
  const networks = plan.networks.map((spec) =>
    Network.fromPartial({ id: newId("network", spec.annotations?.name), spec }),
  );
  const ofRoutes = new Set(plan.services.flatMap(({ wanted }) => routeSecrets(plan.stack, wanted.spec)));
  const ofVariables = plan.services.flatMap(({ wanted: { spec } }) =>
    Object.values(secretVariablesOf(spec.task)).map(
      (source) => secretNamed(source, readWorkload(spec.task).settings.secrets)?.secretName,
    ),
  );
  const [secrets = [], configs = []] = (["secret", "config"] satisfies PayloadKind[]).map((wanted) =>
    plan.payloads
      .filter(({ kind, action }) => kind === wanted && action === "create")
      .map(({ kind, name, fileName, spec }) => {
        // The size was checked when the file was read, so the content matters only for a template, a route or a variable.
        const data =
          spec.templating || ofRoutes.has(fileName) || ofVariables.includes(fileName)
            ? spec.data
            : Buffer.alloc(Math.min(1, spec.data.length));
        return { id: newId(kind, name), meta: undefined, internal: false, spec: { ...(spec as SecretSpec), data } };
      }),
  );
  const references = referencesOf(plan.payloads, live, made);
  const naming = namingOf(live);
  const services = (ignoreOrder ? plan.services : inWriteOrder(plan.services))
    .filter(({ action }) => action !== "keep")
    .map(({ name, wanted, live: present }): Service => {
      const spec = withIds(wanted.spec, references);
      return {
        ...Service.fromPartial({ id: present?.id ?? newId("service", name) }),
        spec: present?.spec ? mergedSpec(present.spec, spec, naming, !wanted.hasReplicas) : spec,
      };
    });
  // The leader treats what a takeover finds as not new.
  const ofTakeover = plan.takeover ? [Config.fromPartial({ id: "new takeover record", spec: plan.takeover })] : [];
  return {
    networks,
    secrets,
    configs: [...configs, ...ofTakeover],
    services: [...stoppedOldServices(plan.handovers), ...services],
  };
}

/** Sorts the services as a rollout writes them: first all that wait for nothing, and in each round last those that take over a port. */
function inWriteOrder(services: readonly ServicePlan[]): readonly ServicePlan[] {
  const rounds = startRounds(services.map(({ wanted }) => wanted));
  const publishing = services.flatMap(({ live }) => (live?.endpoint?.ports.length ? live : []));
  const takers = new Set(
    services.filter(({ wanted, live }) => publishing.some((one) => one !== live && needsPortOf(wanted.spec, one))),
  );
  const rank = (service: ServicePlan): number => 2 * rounds.get(service.wanted.name)! + Number(takers.has(service));
  return services.toSorted((a, b) => rank(a) - rank(b));
}
