/** Judges the way from the node that a client calls to the programs of the tasks. The module is pure. */
import { isIPv4 } from "node:net";
import type { Network, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ItemState, type NodeObservation, type ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import {
  FollowClientRequest_Delivery as Delivery,
  type FollowClientResponse,
  type MeshBackend,
} from "../../../api/generated/tswarm/v1/probe.js";
import type { TaskSample } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { judgeListeners } from "../../../diagnosis/connections/listeners.js";
import { itemState } from "../../../diagnosis/network/drift-counts.js";
import { hostOf, shownTaskName } from "../../../diagnosis/wording.js";
import { type Finding, say } from "../../../model/findings/finding.js";
import { isRangeTarget } from "../../../model/ports/port-ranges.js";
import { counted } from "../../../model/text/format.js";
import { nameList } from "../../../operations/name-list.js";
import { nodeName, serviceName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { isFailed, KERNEL, LISTENER, PATH, run } from "../path/hops.js";
import { fullBacklog, wrongAddress } from "../path/listener-step.js";
import { administersNetwork, fullTableStep, isFull, reportOf } from "../path/lost-steps.js";
import { addressesOn } from "../path/plan.js";
import { type ClientQuestion, type Entrance, requestOf } from "./plan.js";
import { tunnelSteps } from "./tunnel-steps.js";

/** What is known of all nodes, beside their reports in the snapshot. */
export interface Surroundings {
  /** By task id. */
  readonly samples: ReadonlyMap<string, TaskSample>;
  /** The kernels' state for the service; without it, drift is not judged. */
  readonly observations: readonly NodeObservation[];
}

interface Onward extends Surroundings {
  readonly snapshot: ClusterSnapshot;
  readonly question: ClientQuestion;
  readonly entrance: Entrance;
  readonly answer: FollowClientResponse;
}

const INGRESS_SANDBOX = "ingress";
/** The kinds of objects that carry packets. The host's own firewall is judged for the very packet instead. */
const CARRYING: readonly string[] = [
  "link",
  "address",
  "route",
  "fdb",
  "neighbour",
  "filter",
  "load-balancer",
  "destination",
];

export function onwardSteps(onward: Onward): readonly Finding[] {
  const { snapshot, question, entrance, answer, observations } = onward;
  const { node, service, task } = entrance;
  if (task) return [...kernelSteps(onward, [task.id], undefined), ...listenerSteps(onward, [task.id], undefined)];
  const ingress = [...snapshot.networks.values()].find(({ spec }) => spec?.ingress);
  if (!answer.mesh || !ingress)
    return [PATH.unknown("unread", say`${nodeName(node)} did not report where it forwards the connections`)];
  const { backends } = answer.mesh;
  const used = backends.filter(({ getsConnections }) => getsConnections);
  const name = serviceName(service);
  if (used.length === 0)
    return [
      PATH.error(
        "no-backend",
        say`the routing mesh on ${nodeName(node)} has no task of ${name} to send connections to`,
        run("why", name),
      ),
    ];
  const taskIds = used.map(({ taskId }) => taskId);
  return [
    pathStep(snapshot, used),
    ...tunnelSteps({ snapshot, observations, node, ingress, isTcp: question.port.protocol === "tcp" }, backends),
    ...kernelSteps(onward, taskIds, ingress),
    ...listenerSteps(onward, taskIds, ingress),
  ];
}

/** A node may know of a task that was created after the snapshot. */
export function taskNames(snapshot: ClusterSnapshot, ids: readonly string[]): string {
  return nameList(ids.map((id) => (snapshot.tasks.has(id) ? shownTaskName(snapshot, snapshot.tasks.get(id)!) : id)));
}

function pathStep(snapshot: ClusterSnapshot, used: readonly MeshBackend[]): Finding {
  const names = (isDirect: boolean) =>
    taskNames(
      snapshot,
      used.flatMap(({ taskId, directAddress }) => ((directAddress !== "") === isDirect ? taskId : [])),
    );
  const [direct, balanced] = [names(true), names(false)];
  if (direct === "") return PATH.ok("sandbox", say`through the ingress sandbox to ${balanced}`);
  if (balanced === "") return PATH.ok("direct", say`directly to ${direct}`);
  return PATH.ok("both", say`directly to ${direct}, and through the ingress sandbox to ${balanced}`);
}

/** Looks for a full conntrack table, and for objects on the way that are not as the nodes want them. */
function kernelSteps(onward: Onward, taskIds: readonly string[], ingress: Network | undefined): readonly Finding[] {
  const { snapshot, entrance, observations } = onward;
  const nodeIds = new Set([entrance.node.id, ...taskIds.flatMap((id) => snapshot.tasks.get(id)?.nodeId ?? [])]);
  return [...nodeIds]
    .flatMap((nodeId) => {
      const host = hostOf(snapshot, nodeId);
      // On other nodes, the packets are bridged from the tunnel straight to the task.
      const isCalled = nodeId === entrance.node.id;
      const table = reportOf(onward, nodeId)?.conntrack;
      if (isFull(table) && taskIds.includes(table.taskId))
        return fullTableStep(KERNEL, host, table, say`${taskNames(snapshot, [table.taskId])} on ${host}`);
      if (isFull(table) && isCalled && (table.taskId === "" || (ingress && table.taskId === INGRESS_SANDBOX)))
        return fullTableStep(KERNEL, host, table, host);
      const isOnWay = ({ place, networkId }: ObservedItem): boolean =>
        networkId === ""
          ? taskIds.some((id) => place.includes(id)) ||
            (isCalled && (place === "host" || place.endsWith(INGRESS_SANDBOX)))
          : networkId === ingress?.id;
      const drift = (observations.find((one) => one.nodeId === nodeId)?.result?.items ?? []).find(
        (item) =>
          [ItemState.ITEM_MISSING, ItemState.ITEM_DIFFERENT].includes(item.state) &&
          CARRYING.includes(item.kind) &&
          isOnWay(item),
      );
      if (!drift) return [];
      const found = say`on ${host}, ${drift.kind} ${drift.key} is ${itemState(drift)}`;
      return KERNEL.unknown("drift", found, run("net inspect", serviceName(entrance.service)));
    })
    .toSorted(byGravity)
    .slice(0, 1);
}

/** Returns the gravest step of the tasks, or one for all if all is well. */
function listenerSteps(onward: Onward, taskIds: readonly string[], ingress: Network | undefined): readonly Finding[] {
  const { question, entrance } = onward;
  const { protocol, targetPort } = entrance.config;
  // Programs bind the ports of a range as they need them, and the nodes do not read the sockets of SCTP.
  const isOptional =
    question.isAnyClient && isRangeTarget(entrance.service.endpoint?.ports ?? [], protocol, targetPort);
  if (isOptional || question.port.protocol === "sctp") return [];
  const [fault] = taskIds.flatMap((id) => listenerFault(onward, id, ingress) ?? []).sort(byGravity);
  const who =
    taskIds.length > 1 ? `${counted(taskIds.length, "task")} listen` : `${taskNames(onward.snapshot, taskIds)} listens`;
  return [fault ?? LISTENER.ok("listening", say`${who} on port ${targetPort}`)];
}

function listenerFault(onward: Onward, taskId: string, ingress: Network | undefined): Finding | undefined {
  const { snapshot, question, entrance, answer, samples } = onward;
  const { delivery } = requestOf(question, entrance);
  const task: Task | undefined = snapshot.tasks.get(taskId);
  const name = taskNames(snapshot, [taskId]);
  const sample = delivery === Delivery.LOCAL ? answer.host : samples.get(taskId);
  if (!task || sample?.error !== "") {
    const advice = task ? run("why", name) : "";
    return LISTENER.unknown(
      "unread",
      say`the sockets of ${name} were not read${sample ? `: ${sample.error}` : ""}`,
      advice,
    );
  }
  const { protocol } = question.port;
  const port = entrance.config.targetPort;
  const isIpv6 = !isIPv4(question.client) && delivery !== Delivery.RELAYED;
  const address = ingress && !isIpv6 ? addressesOn(task, ingress).find(isIPv4) : undefined;
  const judged = judgeListeners(sample.listeners, { protocol, port, isIpv6, ...(address && { address }) });
  if (judged.code === "listening") return fullBacklog(name, judged.listeners);
  const fault = ["other-port", "other-protocol"].includes(judged.code)
    ? LISTENER.error(
        judged.code,
        say`nothing in ${name} listens on port ${port}/${protocol}`,
        run("service logs", taskId),
      )
    : wrongAddress(name, judged, address ?? (isIpv6 ? "::" : "0.0.0.0"));
  // Rules of its own may lead the port to another one.
  return administersNetwork(task) ? { ...fault, level: "unknown" } : fault;
}

function byGravity(a: Finding, b: Finding): number {
  return Number(isFailed(b)) - Number(isFailed(a));
}
