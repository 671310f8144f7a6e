/** Gives each task that is sent to a node the present lists of its service. A node enforces only these. */

import type { Node, Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { PROXY_PORTS } from "../../../../model/ingress/proxy-ports.js";
import { ignoresAllowLists } from "../../../../model/labels/node-labels.js";
import { allowLabelOf, listObstacle, listsIn, withLabelValues } from "../../../../model/network/allow-list-labels.js";
import {
  ALLOW_TO_LABEL,
  NODE_ADDRESSES_LABEL,
  PROXY_PORTS_LABEL,
  readAllowList,
} from "../../../../model/network/allow-lists.js";
import { addressesOf } from "../../../../model/network/node-addresses.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import { changesNodeAddresses, servicesWithPrivatePorts } from "../../../private-ports.js";
import type { TaskAmendment } from "../../../task-rules/task-amendment.js";
import { ingressSettings, SETTINGS } from "../../ingress/settings.js";
import { changedService, followers, wantedLists } from "./sources.js";

const PROXY_PORTS_TEXT = PROXY_PORTS.map((port) => `${port}/tcp`).join();

const ofClusters = new WeakMap<readonly Node[], string>();

export const PRESENT_LISTS: TaskAmendment = { selectors: [{ kind: "service" }, SETTINGS.selector], amend, concerned };

/** Says why a task with a list must not run where it is; undefined if it may. */
export function whyUnenforced(task: Task, read: StoreReader): string | undefined {
  const label = allowLabelOf(task.serviceAnnotations);
  if (!label) return undefined;
  const node = read.get("node", task.nodeId);
  const where = lacksLists(node) ? `on node ${hostnameOf(node)}` : listObstacle(task);
  return where && `the label ${label} cannot be enforced ${where}`;
}

export function lacksLists(node: Node | undefined): boolean {
  return ignoresAllowLists(node?.description);
}

/** Whether two versions of a node can enforce the same lists. */
export function enforcesSame(node: Node, previous: Node | undefined): boolean {
  return lacksLists(node) === lacksLists(previous);
}

function amend(task: Task, read: StoreReader, last: Task | undefined): Task {
  if (!task.serviceAnnotations) return task;
  // The task of a removed service keeps what it had while it stops.
  const lists = wantedLists(task, read) ?? listsIn((last ?? task).serviceAnnotations?.labels);
  const hasEdge = needsEdge(lists[ALLOW_TO_LABEL]);
  const serviceAnnotations = withLabelValues(task.serviceAnnotations, {
    ...lists,
    [NODE_ADDRESSES_LABEL]: hasEdge ? clusterAddresses(read.all("node")) : undefined,
    [PROXY_PORTS_LABEL]: hasEdge && ingressSettings(read).isEnabled ? PROXY_PORTS_TEXT : undefined,
  });
  const amended = serviceAnnotations === task.serviceAnnotations ? task : { ...task, serviceAnnotations };
  return whyUnenforced(amended, read) === undefined ? amended : stopped(amended);
}

/** The leader evicts such a task too, but its node may be told of it first. */
function stopped(task: Task): Task {
  const { endpoint, desiredState } = task;
  const ports = endpoint?.ports.filter(({ publishMode }) => publishMode !== PublishMode.HOST) ?? [];
  return {
    ...task,
    desiredState: Math.max(desiredState, TaskState.SHUTDOWN),
    endpoint: endpoint && { ...endpoint, ports },
  };
}

function concerned(event: StoreEvent, read: StoreReader): readonly Task[] {
  const service = changedService(event, read);
  if (service) return followers(service, read);
  if (event.kind === "resource") return tasksWithEdge(read);
  if (event.kind !== "node") return [];
  const { object, previous } = event;
  const hasMoved = changesNodeAddresses(event);
  return [
    ...(hasMoved ? tasksWithEdge(read) : []),
    ...(hasMoved ? servicesWithPrivatePorts(read).flatMap((one) => followers(one, read)) : []),
    ...(enforcesSame(object, previous) ? [] : read.find("task", "node", object.id)),
  ];
}

function tasksWithEdge(read: StoreReader): readonly Task[] {
  const hasEdge = ({ spec }: Service) => needsEdge(spec?.annotations?.labels[ALLOW_TO_LABEL]);
  // One-off tasks may outlive their service.
  const unowned = read.find("task", "service", "");
  return [
    ...read.all("service").flatMap((service) => (hasEdge(service) ? followers(service, read) : [])),
    ...unowned.filter((task) => allowLabelOf(task.serviceAnnotations)),
  ];
}

/** Whether a list has `public` or a name, which both leave out the nodes' addresses. */
function needsEdge(list: string | undefined): boolean {
  if (list === undefined) return false;
  return readAllowList(ALLOW_TO_LABEL, list).entries.some(
    ({ addresses }) => addresses === "public" || addresses === "name",
  );
}

function clusterAddresses(nodes: readonly Node[]): string {
  return getOrAdd(ofClusters, nodes, () => [...new Set(nodes.flatMap(addressesOf))].sort().join());
}
