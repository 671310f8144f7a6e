/** Explains why the scheduler finds no node for a task. Its own reason only counts the refused nodes. It is pure. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { ConstraintError, nodeMatches, parseConstraints } from "../../model/constraint.js";
import { ENGINE_LABEL, isDockerNode } from "../../model/labels/node-labels.js";
import { lanNetworksOf } from "../../model/network/lan-networks.js";
import { isOutdated } from "../../model/nodes/node-state.js";
import { tiedNode } from "../../model/nodes/node-ties.js";
import { portRanges, publishedText } from "../../model/ports/port-ranges.js";
import { writeAdvice } from "../../model/status/refusal.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { counted, formatBytes } from "../../model/text/format.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { upgradeCommand } from "../../operations/nodes/host-command.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { rehearsalCause } from "../cluster/rehearsal-problems.js";
import { type Cause, engineProblem, isDown, isOpen, nodeLabel, type ServiceCase } from "../facts.js";
import { scaleService, updateService } from "../next-step.js";
import { lostHostAdvice } from "../nodes/lost-host.js";
import { hostAdvice } from "../nodes/node-problems.js";
import { hostOf, INSPECT_INGRESS, nodeArgument, onHost, readable, tsctl } from "../wording.js";

const NO_OTHER_NODE = "has no other node to run on";
const MIB = 2 ** 20;
/** The least memory that a task may reserve. */
const MIN_RESERVED_MIB = 4;

/** Returns the nodes that satisfy constraints; none for one that cannot be read. */
export function matchingNodes(nodes: Iterable<Node>, expressions: readonly string[]): readonly Node[] {
  try {
    const constraints = parseConstraints(expressions);
    return [...nodes].filter((node) => nodeMatches(constraints, node));
  } catch (error) {
    if (error instanceof ConstraintError) return [];
    throw error;
  }
}

/** Explains a pending task. @param before the slot's previous task */
export function placementCause(serviceCase: ServiceCase, task: Task, before: Task | undefined): Cause {
  const confined = rehearsalCause(serviceCase, task);
  if (confined) return confined;
  const { snapshot } = serviceCase;
  const expressions = task.spec?.placement?.constraints ?? [];
  const bound = snapshot.nodes.get(task.nodeId);
  const allowed = matchingNodes(bound ? [bound] : snapshot.nodes.values(), expressions);
  if (allowed.length === 0 && expressions.length > 0) return constraintCause(serviceCase, expressions);
  const lacksEngine = (node: Node) => containerOf(task.spec) !== undefined && engineProblem(node) !== undefined;
  const usable = allowed.filter((node) => isOpen(node) && !lacksEngine(node));
  const isClosed = usable.length === 0 && allowed.length > 0;
  const cause = isClosed ? closedCause(serviceCase, allowed, lacksEngine) : refusalCause(serviceCase, task, usable);
  const left = snapshot.nodes.get(before?.nodeId ?? "");
  if (!left || !allowed.includes(left) || !(isDown(left) || lacksEngine(left))) return cause;
  const effect = isClosed ? NO_OTHER_NODE : "fits on no other node";
  return { ...cause, blames: { kind: "node", id: left.id, effect } };
}

/** Explains constraints that no node satisfies. */
export function constraintCause({ snapshot, service }: ServiceCase, expressions: readonly string[]): Cause {
  const unmet = expressions.find((one) => matchingNodes(snapshot.nodes.values(), [one]).length === 0);
  const text = unmet
    ? `no node satisfies its constraint ${unmet}`
    : `no node satisfies all of its constraints ${expressions.join(", ")}`;
  const [, key, value] = /^node\.labels\.(\S+?)\s*==\s*(.+)$/.exec(unmet ?? "") ?? [];
  // Only the operator knows which node should have the label.
  const command = key
    ? tsctl("node update --label-add", `${key}=${value}`, "NODE")
    : updateService(serviceName(service), "--constraint-rm", unmet ?? expressions.at(-1)!);
  return { text: readable(snapshot, text), command };
}

/** Explains that none of the nodes on which a task may run takes it. */
function closedCause(
  { snapshot, service }: ServiceCase,
  allowed: readonly Node[],
  lacksEngine: (node: Node) => boolean,
): Cause {
  const isSetAside = (node: Node) => !isDown(node) && node.spec?.availability !== Availability.ACTIVE;
  const node = allowed.find((one) => isSetAside(one) && !lacksEngine(one)) ?? allowed.find(isOpen) ?? allowed[0]!;
  const host = hostOf(snapshot, node.id);
  const which =
    allowed.length === 1
      ? `it can only run on ${host}, which`
      : `none of the ${allowed.length} nodes that may run it is available; for example, ${host}`;
  if (isSetAside(node)) {
    const text = `${which} is ${node.spec?.availability === Availability.DRAIN ? "drained" : "paused"}`;
    return { text, command: tsctl("node update --availability active", nodeArgument(snapshot, node)) };
  }
  const blames = { kind: "node", id: node.id, effect: NO_OTHER_NODE } as const;
  if (isOutdated(node)) {
    return { text: `${which} gets no new tasks until it is upgraded`, command: upgradeCommand(node), blames };
  }
  if (isOpen(node)) {
    const text = readable(snapshot, `${which} runs no containers: ${engineProblem(node)}`);
    return { text, command: onHost(node, "tsctl doctor"), blames };
  }
  const lost = isDown(node) && tiedNode(service.spec) === node.id ? lostHostAdvice(snapshot, node) : undefined;
  const advice = hostAdvice(snapshot, node);
  const text = `${which} is ${isDown(node) ? "down" : "not responding"}${advice.text}${lost?.text ?? ""}`;
  return { text, command: lost?.command ?? advice.command, blames };
}

/** Explains the refusal that is nearest to success, which is that of the scheduler's last filter. */
function refusalCause(serviceCase: ServiceCase, task: Task, usable: readonly Node[]): Cause {
  const { snapshot, service } = serviceCase;
  const name = serviceName(service);
  const { kind, owner = "", advice, objection, objections = [] } = taskRefusal(task.status);
  const filters = new Set(objections.concat(objection ?? []).map((one) => one.kind));
  const inspect = usable[0] ? tsctl("node inspect", nodeArgument(snapshot, usable[0])) : "tsctl node ls";
  if (filters.has("maximum replicas")) {
    const mode = service.spec?.mode;
    const limit = task.spec?.placement?.maxReplicas ?? 0;
    const needed = Math.ceil((mode?.$case === "replicated" ? mode.value.replicas : 0) / Math.max(1, usable.length));
    return {
      text: `it allows ${counted(limit, "replica")} per node, and only ${counted(usable.length, "node")} can run it`,
      command: updateService(name, "--replicas-max-per-node", String(Math.max(needed, limit + 1))),
    };
  }
  if (filters.has("host ports")) return hostPortCause(serviceCase, task, usable);
  if (filters.has("ingress proxy")) {
    const text =
      "it publishes port 80 or 443 in host mode, which the HTTPS proxy uses on every node that may run the service";
    return {
      text: `${text}; give the service a route instead, or use constraints to keep it off the nodes of the HTTPS proxy`,
      command: INSPECT_INGRESS,
    };
  }
  if (filters.has("platform")) {
    const wanted = (task.spec?.placement?.platforms ?? []).map(({ os, architecture }) => `${os}/${architecture}`);
    const had = usable.map(({ description }) => `${description?.platform?.os}/${description?.platform?.architecture}`);
    const text = `its image is built for ${nameList(wanted)}, and the nodes are ${nameList([...new Set(had)])}`;
    return { text: readable(snapshot, text), command: tsctl("service inspect", name) };
  }
  if (advice) return { text: readable(snapshot, writeAdvice(advice)), command: inspect };
  const plugin = filters.has("plugins") ? pluginCause(serviceCase, task, usable) : undefined;
  if (plugin) return { text: readable(snapshot, plugin), command: inspect };
  const short = filters.has("resources") ? resourceCause(serviceCase, task, usable) : undefined;
  if (short) return short;
  const said = readable(snapshot, task.status?.err ?? "");
  // No node can help a sidecar that lacks a task of its owner.
  if (kind === "no-owner") return { text: `it ${said}`, command: "tsctl service ls" };
  if (kind === "no-owner-task") return { text: `it ${said}`, command: tsctl("service ps", owner) };
  const isFinding = kind === "no-node" || kind === "no-node-with-sidecars";
  return { text: `the scheduler finds ${isFinding ? "" : "no node: "}${said}`, command: inspect };
}

function hostPortCause({ snapshot, service }: ServiceCase, task: Task, usable: readonly Node[]): Cause {
  const hostPorts = ({ endpoint }: Task) =>
    (endpoint?.ports ?? []).filter((port) => port.publishMode === PublishMode.HOST && port.publishedPort > 0);
  const own = hostPorts(task);
  const numbers = new Set(own.map(({ publishedPort }) => publishedPort));
  const holders = usable
    .flatMap(({ id }) => snapshot.tasksByNode.get(id) ?? [])
    .filter((other) => holdsResources(other) && hostPorts(other).some((port) => numbers.has(port.publishedPort)));
  const others = holders.filter(({ serviceId }) => serviceId !== service.id);
  const port = `port ${portRanges(own).map(publishedText).join(", ")} in host mode`;
  if (others.length === 0 && holders.length > 0) {
    return {
      text: `it publishes ${port}, so each node can run one replica, and only ${counted(usable.length, "node")} can run it`,
      command: scaleService(serviceName(service), holders.length),
    };
  }
  const names = [...new Set(others.map(({ serviceAnnotations }) => serviceAnnotations?.name ?? ""))];
  const by = names.length > 0 ? `service ${nameList(names)}` : "another task";
  return { text: `it publishes ${port}, which ${by} has taken`, command: "tsctl task ls" };
}

/** Names the reservation for which no node has room; undefined when each fits somewhere. */
function resourceCause({ snapshot, service }: ServiceCase, task: Task, usable: readonly Node[]): Cause | undefined {
  const rooms = roomsOf(snapshot);
  for (const field of ["memoryBytes", "nanoCpus"] as const) {
    const reserved = task.spec?.resources?.reservations?.[field] ?? 0;
    let best = { id: "", left: -1 };
    for (const { id } of usable) {
      const left = rooms.get(id)?.[field] ?? 0;
      if (left > best.left) best = { id, left };
    }
    if (best.id === "" || best.left >= reserved) continue;
    const isMemory = field === "memoryBytes";
    const amount = (value: number) => (isMemory ? `${formatBytes(value)} of memory` : counted(value / 1e9, "CPU"));
    const fits = isMemory ? Math.floor(best.left / MIB) : Math.floor(best.left / 1e7) / 100;
    const value = isMemory ? (fits >= MIN_RESERVED_MIB ? `${fits}M` : "0") : String(fits);
    return {
      text: `each task reserves ${amount(reserved)}, and no node has more than ${amount(best.left)} left (${hostOf(snapshot, best.id)})`,
      command: updateService(serviceName(service), isMemory ? "--reserve-memory" : "--reserve-cpu", value),
    };
  }
  const generic = (task.spec?.resources?.reservations?.generic ?? []).map(({ resource }) => resource?.value.kind ?? "");
  if (generic.length === 0) return undefined;
  const text = readable(snapshot, `no node has enough of the generic resource ${nameList(generic)} left`);
  return { text, command: tsctl("service inspect", serviceName(service)) };
}

type Room = Readonly<Record<"memoryBytes" | "nanoCpus", number>>;

/** In a cluster that is full, every service asks. */
const knownRooms = new WeakMap<ClusterSnapshot, ReadonlyMap<string, Room>>();

/** Returns what each node has left to reserve. */
export function roomsOf(snapshot: ClusterSnapshot): ReadonlyMap<string, Room> {
  const roomOf = ({ id, description }: Node): Room => {
    const tasks = (snapshot.tasksByNode.get(id) ?? []).filter(holdsResources);
    const left = (field: keyof Room) => {
      const taken = tasks.reduce((sum, { spec }) => sum + (spec?.resources?.reservations?.[field] ?? 0), 0);
      return Math.max(0, (description?.resources?.[field] ?? 0) - taken);
    };
    return { memoryBytes: left("memoryBytes"), nanoCpus: left("nanoCpus") };
  };
  return getOrAdd(knownRooms, snapshot, () => new Map([...snapshot.nodes].map(([id, node]) => [id, roomOf(node)])));
}

/** Names what nodes lack that the scheduler calls a plugin. */
function pluginCause({ snapshot }: ServiceCase, task: Task, usable: readonly Node[]): string | undefined {
  const hasEngine = (node: Node) => nodeLabel(node, ENGINE_LABEL) !== undefined || isDockerNode(node.description);
  if (containerOf(task.spec) && usable.length > 0 && !usable.some(hasEngine)) {
    const hosts = nameList(usable.map(({ id }) => hostOf(snapshot, id)));
    return `it runs containers, which need a Docker Engine, but tswarmd uses no Docker Engine on ${hosts}`;
  }
  const volumeDrivers = volumeUses(task).flatMap(({ driver }) => (driver === "" || driver === "local" ? [] : driver));
  const logDriver = task.spec?.logDriver?.name;
  const drivers = [
    ...volumeDrivers.map((one) => `volume driver ${one}`),
    ...lanNetworksOf(task).flatMap(({ spec }) =>
      spec?.configFrom ? `network configuration ${spec.configFrom.value}` : [],
    ),
    ...(logDriver ? [`log driver ${logDriver}`] : []),
  ];
  return drivers.length > 0 ? `no node that may run it has all of its plugins: ${nameList(drivers)}` : undefined;
}

function holdsResources(task: Task): boolean {
  return isWanted(task) && stateOf(task) >= TaskState.ASSIGNED && stateOf(task) <= TaskState.RUNNING;
}
