/** Checks what a deployment means for volumes and restricted ports, before its first change. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Connection, RpcError } from "../../client/connection.js";
import { type CheckOptions, volumeWarnings } from "../../client/volumes/check-service.js";
import { openingWarnings } from "../../model/publish-opening.js";
import { processRuntime, readWorkload } from "../../model/workload.js";
import type { LiveObjects } from "./live-stack.js";
import type { Plan, ServicePlan } from "./plan.js";
import { namingOf, referencesOf, withIds } from "./references.js";
import { Refusal } from "./refusal.js";
import { mergedSpec } from "./service-change.js";

/** How many services are checked at once; each check may ask all nodes. */
const AT_ONCE = 8;

/**
 * Returns the warnings about the services that a deployment creates or changes, each with its service's name.
 * @throws ClientError that names every service that would be refused
 */
export async function checkVolumes(
  connection: Connection,
  plan: Plan,
  live: LiveObjects,
  options: CheckOptions,
): Promise<readonly string[]> {
  const stopped = { serviceIds: (plan.handovers ?? []).map(({ predecessor }) => predecessor.id) };
  const check = async (service: ServicePlan) => {
    const named = (text: string) => `service ${service.name}: ${text}`;
    try {
      const change = { current: service.live, spec: specToCheck(service, plan, live), stopped };
      const ofPorts = openingWarnings(service.live?.spec, service.wanted.spec);
      return {
        warnings: [...(await volumeWarnings(connection, change, options)), ...ofPorts].map(named),
        refusals: [],
      };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { warnings: [], refusals: [named(error.message)] };
    }
  };
  const changed = plan.services.filter(({ action }) => action !== "keep");
  const results: Awaited<ReturnType<typeof check>>[] = [];
  for (let at = 0; at < changed.length; at += AT_ONCE) {
    results.push(...(await Promise.all(changed.slice(at, at + AT_ONCE).map(check))));
  }
  const refusals = results.flatMap((result) => result.refusals);
  if (refusals.length > 0) throw new Refusal(refusals);
  return results.flatMap(({ warnings }) => warnings);
}

/**
 * Returns a service's new specification without what only the deployment makes valid: networks, secrets and configs that it creates, and ports that
 * another of its services may give up first.
 */
function specToCheck({ wanted, live: service }: ServicePlan, plan: Plan, live: LiveObjects): ServiceSpec {
  const resolved = withIds(wanted.spec, referencesOf(plan.payloads, live));
  const spec = service?.spec ? mergedSpec(service.spec, resolved, namingOf(live), !wanted.hasReplicas) : resolved;
  const networks = new Set(live.networks.map(({ id }) => id));
  const task = spec.task && {
    ...spec.task,
    networks: spec.task.networks.filter(({ target }) => networks.has(target)),
    runtime: withExistingPayloads(spec.task),
  };
  return { ...spec, task, endpoint: service?.spec?.endpoint };
}

function withExistingPayloads(task: TaskSpec): TaskSpec["runtime"] {
  const workload = readWorkload(task);
  if (workload.kind === "other") return task.runtime;
  const files = {
    secrets: workload.settings.secrets.filter(({ secretId }) => secretId !== ""),
    configs: workload.settings.configs.filter(({ configId }) => configId !== ""),
  };
  if (workload.kind === "process") return processRuntime({ ...workload.spec, ...files });
  const { privileges } = workload.spec;
  const isPending = privileges?.credentialSpec?.source?.value === "";
  const known = isPending ? { ...privileges, credentialSpec: undefined } : privileges;
  return { $case: "container", value: { ...workload.spec, ...files, privileges: known } };
}
