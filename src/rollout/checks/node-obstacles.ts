/** Finds new constraints, privileges and host paths that no node can provide, so that tasks would never start. */
import { type Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Mount,
  Mount_Type as MountType,
  NodeStatus_State as NodeState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { PRIVILEGE_PLUGIN } from "../../model/labels/spec-labels.js";
import { deniesHostAccess, hostAccessOf } from "../../model/privileges/host-access.js";
import { hasDevice, neededDevices } from "../../model/privileges/host-devices.js";
import { readHostPrivileges, wantedPrivileges } from "../../model/privileges/host-privileges.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isScaledToZero, isStoppedByUser } from "../../model/stacks/user-stop.js";
import { cleanPath, hostPathOf, PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes } from "../../operations/objects.js";
import { ASK_TIMEOUT_MS, allowedNodes } from "../../operations/volumes/left-data-warnings.js";
import type { ServicePlan, StackPlan } from "../plan/plan.js";

/** A service that may run on more nodes is not checked for its paths. */
const MAX_NODES = 32;

export function privilegeObstacles(plan: StackPlan, nodes: readonly Node[]): readonly string[] {
  return startingServices(plan).flatMap(({ wanted: { name, spec }, live }) => {
    const allowed = allowedNodes(spec, nodes);
    const lack = allowed.length > 0 && lackOfNodes(spec, allowed);
    if (!lack || (live?.spec && lackOfNodes(live.spec, allowedNodes(live.spec, nodes)) === lack)) return [];
    return `service ${name} cannot run, because no node${allowed.length < nodes.length ? " within its constraints" : ""} ${lack}`;
  });
}

/** Names the services whose new constraints no node meets. */
export function constraintObstacles(plan: StackPlan, nodes: readonly Node[]): readonly string[] {
  return startingServices(plan).flatMap(({ wanted: { name, spec }, live }) => {
    const constraints = spec.task?.placement?.constraints ?? [];
    const isNew = constraints.some((one) => !live?.spec?.task?.placement?.constraints.includes(one));
    if (!isNew || spec.mode?.$case === "global" || allowedNodes(spec, nodes).length > 0) return [];
    return `service ${name} cannot run, because no node meets its constraints (${constraints.join(", ")})`;
  });
}

/** Says what none of the nodes does, beginning with a verb. @returns undefined if one of them can run the service */
export function lackOfNodes({ task }: ServiceSpec, nodes: readonly Node[]): string | undefined {
  const access = hostAccessOf({ ...Task.fromPartial({}), spec: task });
  if (access && nodes.every(({ description }) => deniesHostAccess(description)))
    return `allows ${access}; remove that setting from the service, or start tswarmd without --no-host-access on a node`;
  const container = containerOf(task);
  const wanted = wantedPrivileges(readHostPrivileges(container?.labels ?? {}));
  const allows = ({ description }: Node) =>
    wanted.every((one) =>
      description?.engine?.plugins.some(({ type, name }) => type === PRIVILEGE_PLUGIN && name === one),
    );
  const allowing = nodes.filter(allows);
  if (allowing.length === 0)
    return `allows services to use "${wanted.join('" and "')}"; remove that setting from the service, or start tswarmd with --allow ${wanted.join(",")} on a node`;
  const devices = container ? neededDevices(container) : [];
  const lacked = allowing.map(({ description }) => devices.find((path) => !hasDevice(description, path)));
  if (lacked.includes(undefined)) return undefined;
  const lack = `has the device ${lacked[0]}; correct the path, or connect the device and wait 20 s until the node reports it`;
  if (allowing.length === nodes.length) return lack;
  // Nodes that allow no devices report none.
  const flag = `--allow ${wanted.join(",")}`;
  return `that was started with ${flag} ${lack}; if another node has the device, start its tswarmd with ${flag}`;
}

/** Names the new bind mounts whose sources all possible nodes say they lack. A node that does not answer may have any. */
export async function missingBinds(connection: Connection, plan: StackPlan): Promise<readonly string[]> {
  const asked = startingServices(plan).flatMap((service) =>
    neededPaths(service, plan).map((path) => ({ ...service.wanted, path })),
  );
  if (asked.length === 0) return [];
  const nodes = (await unlessFailed(listNodes(connection))) ?? [];
  const questions = asked
    .map((one) => ({ ...one, on: allowedNodes(one.spec, nodes) }))
    .filter(
      ({ on }) =>
        on.length > 0 && on.length <= MAX_NODES && on.every(({ status }) => status?.state === NodeState.READY),
    );
  const paths = [...new Set(questions.map(({ path }) => path))];
  const ask = async (node: Node) => {
    const call = connection.call(VolumeAccessService.findDirectories, { nodeId: node.id, paths }, ASK_TIMEOUT_MS);
    return [node, (await unlessFailed(call))?.missing] as const;
  };
  const missing = new Map(await Promise.all([...new Set(questions.flatMap(({ on }) => on))].map(ask)));
  return questions
    .filter(({ on, path }) => on.every((node) => missing.get(node)?.includes(path)))
    .map(({ name, path }) => `service ${name} mounts ${path}, which none of its nodes has; create the path on a node`);
}

/** Leaves out what the engine, a restore or another service may still create. */
function neededPaths({ wanted: { spec }, live }: ServicePlan, plan: StackPlan): readonly string[] {
  const all = plan.services.flatMap(({ wanted }) => bindsOf(wanted.spec));
  const isBelow = (path: string, folder: string) => path.startsWith(folder === "/" ? folder : `${folder}/`);
  const mayAppear = (path: string) =>
    all.some(
      ({ source, readonly, bindOptions }) =>
        (!readonly && isBelow(path, source)) || (bindOptions?.createmountpoint && isBelow(`${source}/`, path)),
    );
  if (spec.annotations?.labels[PIN_LABEL] !== undefined) return [];
  const known = bindsOf(live?.spec).map(({ source }) => source);
  return bindsOf(spec)
    .map(({ source }) => source)
    .filter((path) => !known.includes(path) && !path.includes("{{") && !mayAppear(path));
}

function bindsOf(spec: ServiceSpec | undefined): readonly Mount[] {
  // The engine does not create the directory that a volume binds.
  const binds = (containerOf(spec?.task)?.mounts ?? [])
    .filter(({ type }) => type === MountType.BIND || hasComposeMeaning(spec?.annotations?.labels))
    .map((mount) => ({ ...mount, source: hostPathOf(mount) ?? "" }))
    .filter(({ source }) => source.startsWith("/"));
  // The agent provides Docker's socket itself.
  return binds
    .map((bind) => ({ ...bind, source: cleanPath(bind.source) }))
    .filter(({ source }) => !source.endsWith("/docker.sock"));
}

export function startingServices({ services }: StackPlan): readonly ServicePlan[] {
  return services.filter(
    ({ action, wanted: { spec } }) =>
      action !== "keep" && !hasSchedule(spec) && !isScaledToZero(spec) && !isStoppedByUser(spec),
  );
}
