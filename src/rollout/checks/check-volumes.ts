/** Checks what a deployment means for volumes and restricted ports, before its first change. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { ForeseenWait } from "../../api/generated/tswarm/v1/volume_pins.js";
import { listWarnings } from "../../model/network/listed-ports.js";
import { openingWarnings } from "../../model/ports/publish-opening.js";
import { isPassing } from "../../model/status/refusal.js";
import { slotUser, volumeUses } from "../../model/volumes/volume-use.js";
import { processRuntime, readWorkload } from "../../model/workload.js";
import { type Connection, RpcError } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes } from "../../operations/objects.js";
import { type CheckOptions, checkChange } from "../../operations/volumes/check-service.js";
import { listPins } from "../../operations/volumes/pins.js";
import { type LiveObjects, stackOf } from "../plan/live-stack.js";
import type { ServicePlan, StackPlan } from "../plan/plan.js";
import { namingOf, referencesOf, withIds } from "../plan/references.js";
import { mergedSpec } from "../plan/service-change.js";
import { Refusal } from "./refusal.js";
import { findSplits, type VolumeSplit } from "./split-volumes.js";

/** How many services are checked at once; each check may ask all nodes. */
const AT_ONCE = 8;

export interface PlanWarning {
  readonly text: string;
  /** The services whose new tasks would not start until somebody helps. */
  readonly stalls: readonly string[];
  readonly isAboutMissingVolume?: boolean;
  /** Whether it may be wrong or is no fault, so that --strict does not count it. */
  readonly isGuess?: boolean;
  /** A volume that has had data and is gone, although nobody has removed it by name. */
  readonly goneVolume?: string | undefined;
}

/**
 * Returns the warnings about the services that a deployment creates or changes, each with its service's name.
 * @throws ClientError that names every service that would be refused
 */
export async function checkVolumes(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
  options: CheckOptions,
): Promise<readonly PlanWarning[]> {
  const stopped = { serviceIds: (plan.handovers ?? []).map(({ predecessor }) => predecessor.id) };
  const changed = plan.services.filter(({ action }) => action !== "keep");
  const splits = await splitsOf(connection, changed, plan, live);
  const check = async (service: ServicePlan) => {
    const named = (text: string) => `service ${service.name}: ${text}`;
    try {
      const change = { current: service.live, spec: specToCheck(service, plan, live), stopped };
      const opened = [openingWarnings, listWarnings].flatMap((find) => find(service.live?.spec, service.wanted.spec));
      const answer = await checkChange(connection, change, options);
      const waits = answer.waits?.all ?? [];
      const warnings = [...answer.warnings, ...opened].flatMap((text): PlanWarning | [] => {
        if (answer.guesses?.all.includes(text)) return { text: named(text), stalls: [], isGuess: true };
        const wait = waits.find(({ warning }) => warning === text);
        // The leader sees one service at a time, and names only two of its volumes.
        if (wait?.kind === "split" && splits.some(({ services }) => services.includes(service.name))) return [];
        if (wait?.kind === "gone") return { text: named(text), stalls: [], goneVolume: wait.volume };
        const stalls = wait && isLasting(wait, changed) ? [service.name] : [];
        return { text: named(text), stalls, isAboutMissingVolume: wait?.kind === "missing" };
      });
      return { warnings, refusals: [] };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { warnings: [], refusals: [named(error.message)] };
    }
  };
  const results: Awaited<ReturnType<typeof check>>[] = [];
  for (let at = 0; at < changed.length; at += AT_ONCE) {
    results.push(...(await Promise.all(changed.slice(at, at + AT_ONCE).map(check))));
  }
  const refusals = results.flatMap((result) => result.refusals);
  if (refusals.length > 0) throw new Refusal(refusals);
  const ofSplits = splits.map(({ warning, services }) => ({ text: warning, stalls: services }));
  return [...results.flatMap(({ warnings }) => warnings), ...ofSplits];
}

/** A wait ends by itself if it is for an operation, for a task that is stopping, or for a service that changes too. */
function isLasting({ kind, service }: ForeseenWait, changed: readonly ServicePlan[]): boolean {
  if (kind === "rival") return !changed.some(({ name }) => name === service);
  return !isPassing({ kind }) && kind !== "writer" && kind !== "namesake";
}

async function splitsOf(
  connection: Connection,
  changed: readonly ServicePlan[],
  plan: StackPlan,
  live: LiveObjects,
): Promise<readonly VolumeSplit[]> {
  if (!changed.some(({ wanted }) => volumeUses(slotUser("", wanted.spec, 1)).length > 1)) return [];
  const found = await unlessFailed(Promise.all([listPins(connection), listNodes(connection)]));
  if (!found) return [];
  const kept = plan.services.flatMap((one) => (one.action === "keep" && one.live) || []);
  const others = live.services.filter((one) => stackOf(one) !== plan.stack);
  const written = changed.map((one) => ({ id: one.live?.id ?? "", spec: specToCheck(one, plan, live) }));
  return findSplits(written, [...kept, ...others], found[0].pins, found[1]);
}

/**
 * Returns a service's new specification without what only the deployment makes valid: networks, secrets and configs that it creates, and ports that
 * another of its services may give up first.
 */
function specToCheck({ wanted, live: service }: ServicePlan, plan: StackPlan, live: LiveObjects): ServiceSpec {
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
