/** Works out who calls, what a name and its addresses stand for, and which connections to make. The module is pure. */

import { isIP, isIPv4 } from "node:net";
import type { Network, Node, Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { ConnectTarget } from "../../../api/generated/tswarm/v1/connection_check.js";
import { callingAddresses } from "../../../diagnosis/connections/lists.js";
import { isDown } from "../../../diagnosis/facts.js";
import { shownTaskName } from "../../../diagnosis/wording.js";
import { canonicalIp, scopeOf } from "../../../model/network/address.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import { ownerName } from "../../../model/sidecars.js";
import { byName, networkName, serviceName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { bestTask, isRunning } from "../../task/running.js";
import type { Destination } from "./destination.js";

/** One connection that is in question. */
export interface Question {
  readonly snapshot: ClusterSnapshot;
  /** A standalone container has no service, and a service that crashes has no running task. */
  readonly service: Service | undefined;
  readonly task: Task | undefined;
  readonly to: Destination;
}

/** An address in the cluster, or a name there. */
export interface Place {
  readonly address: string;
  readonly network: Network;
}

export interface Backend extends Place {
  readonly task: Task;
}

/** What the addresses of a destination stand for. */
export interface Target {
  readonly services: readonly Service[];
  readonly virtualIps: readonly Place[];
  /** The tasks that a connection can end at. */
  readonly backends: readonly Backend[];
  /** The addresses of no service and no task. */
  readonly others: readonly string[];
}

/** A name that a service has on a network, or on none. */
export interface ServiceName {
  readonly service: Service;
  readonly name: string;
  readonly network: Network | undefined;
}

/** The limit on the addresses of each kind that are tried, which keeps a request within the node's limit. */
export const MAX_ADDRESSES = 40;

/** Chooses one task on each node, since the tasks of a node share its tunnels and its firewall. */
export function callersOf(snapshot: ClusterSnapshot, service: Service): readonly Task[] {
  const running = runningTasks(snapshot, service).filter(({ nodeId }) => !isDown(snapshot.nodes.get(nodeId)));
  const chosen = [...Map.groupBy(running, ({ nodeId }) => nodeId).values()].map((tasks) => bestTask(tasks, [])!);
  return chosen.sort(byTaskName(snapshot));
}

export function runningTasks(snapshot: ClusterSnapshot, { id }: Service): readonly Task[] {
  const tasks = snapshot.tasksByService.get(id) ?? [];
  return tasks.filter((task) => isRunning(task) && task.desiredState <= TaskState.RUNNING).sort(byTaskName(snapshot));
}

function byTaskName(snapshot: ClusterSnapshot) {
  return (a: Task, b: Task) => byName(shownTaskName(snapshot, a), shownTaskName(snapshot, b));
}

export function callerName({ snapshot, service, task }: Question): string {
  return service ? serviceName(service) : shownTaskName(snapshot, task!);
}

/** Returns the networks of the caller. A sidecar has those of its owner. */
export function callerNetworks({ snapshot, service, task }: Question): readonly Network[] {
  const name = ownerName(service?.spec?.task);
  const owner = name ? [...snapshot.services.values()].find((one) => serviceName(one) === name) : undefined;
  const ids =
    task && !owner
      ? task.networks.map(({ network }) => network?.id ?? "")
      : serviceNetworks((owner ?? service)?.spec).map(({ target }) => target);
  return ids.flatMap((id) => snapshot.networks.get(id) ?? []);
}

export function isShared(question: Question, network: Network | undefined): network is Network {
  return callerNetworks(question).some(({ id }) => id === network?.id);
}

/** Whether services have names on a network. */
export function hasNames(network: Network | undefined): boolean {
  return network !== undefined && !network.spec?.ingress && nodeLocalDriver(network) === undefined;
}

export function serviceNames({ services, networks }: ClusterSnapshot): readonly ServiceName[] {
  return [...services.values()].flatMap((service) => {
    const attached = serviceNetworks(service.spec);
    return (attached.length > 0 ? attached : [{ target: "", aliases: [] }]).flatMap(({ target, aliases }) =>
      [serviceName(service), ...aliases].map((name) => ({ service, name, network: networks.get(target) })),
    );
  });
}

/** Returns the destination's name without `tasks.`, in the form in which names are compared. */
export function askedName({ to }: Question): string {
  return to.host.toLowerCase().replace(/^tasks\.|\.$/g, "");
}

/** Finds the services that have the destination's name, on any network. */
export function holdersOf(question: Question): readonly ServiceName[] {
  const asked = askedName(question);
  return serviceNames(question.snapshot).filter(({ name, network }) =>
    [name, network && `${name}.${networkName(network)}`].some((one) => one?.toLowerCase() === asked),
  );
}

/** Those of them that the caller can find. */
export function visibleHolders(question: Question): readonly ServiceName[] {
  return holdersOf(question).filter(({ network }) => hasNames(network) && isShared(question, network));
}

export function addressesOn(task: Task, network: Network): readonly string[] {
  return task.networks.flatMap((one) => (one.network?.id === network.id ? one.addresses.map(canonicalIp) : []));
}

/** Whether an address leads back to the task that uses it. */
export function isLoopback(address: string): boolean {
  return ["host", "unspecified"].includes(scopeOf(address) ?? "");
}

/** Finds what has the addresses on some networks. */
export function targetOf(question: Question, addresses: readonly string[], networks: readonly Network[]): Target {
  const { snapshot } = question;
  const named = visibleHolders(question).map(({ service }) => service);
  const running = [...snapshot.tasks.values()].filter(isRunning);
  const services = new Set<Service>();
  const virtualIps: Place[] = [];
  const backends = new Map<string, Backend>();
  const addServing = (service: Service, { address: like, network }: Place) => {
    for (const task of runningTasks(snapshot, service).filter(runsWithTraffic)) {
      const address = addressesOn(task, network).find((one) => isIP(one) === isIP(like));
      if (address) backends.set(address, { task, address, network });
    }
  };
  const others = addresses.slice(0, MAX_ADDRESSES).filter((address) => {
    for (const network of networks) {
      const balanced = [...snapshot.services.values()].find(({ endpoint }) =>
        endpoint?.virtualIps.some(({ networkId, addr }) => networkId === network.id && canonicalIp(addr) === address),
      );
      const task = balanced ? undefined : running.find((one) => addressesOn(one, network).includes(address));
      if (!balanced && !task) continue;
      if (task) backends.set(address, { task, address, network });
      else virtualIps.push({ address, network });
      const service = balanced ?? snapshot.services.get(task!.serviceId);
      if (service) services.add(service);
      // The resolver leaves out the tasks that its node cannot reach, and these are the ones to look at.
      if (service && (balanced || named.includes(service))) addServing(service, { address, network });
      return false;
    }
    return true;
  });
  return { services: [...services], virtualIps, backends: [...backends.values()], others };
}

/** Returns the addresses that the cluster's objects give a name, for a caller that has no task to look it up. */
export function expectedAddresses(question: Question): readonly string[] {
  const [holder] = visibleHolders(question);
  if (!holder) return [];
  const { service, network } = holder;
  const virtual = service.endpoint?.virtualIps.filter(({ networkId }) => networkId === network!.id) ?? [];
  if (virtual.length > 0 && !/^tasks\./i.test(question.to.host)) return virtual.map(({ addr }) => canonicalIp(addr));
  return runningTasks(question.snapshot, service)
    .filter(runsWithTraffic)
    .flatMap((task) => addressesOn(task, network!));
}

/** Returns the backends that are tried: as many of each family. */
export function triedBackends({ backends }: Target): readonly Backend[] {
  return [...Map.groupBy(backends, ({ address }) => isIP(address)).values()].flatMap((some) =>
    some.slice(0, MAX_ADDRESSES),
  );
}

export function connectTargets({ snapshot, task: caller, to }: Question, target: Target): readonly ConnectTarget[] {
  const isPublished = publisherAt(snapshot, caller?.nodeId ?? "", to.port) !== undefined;
  const plain = { echoAddress: "", triesOtherPort: false };
  return [
    ...target.virtualIps.map(({ address }) => ({ ...plain, address })),
    ...triedBackends(target).map(({ task, address, network }) => {
      const echoAddress = task.nodeId === caller?.nodeId ? "" : (addressesOn(task, network).find(isIPv4) ?? "");
      return { address, echoAddress, triesOtherPort: true };
    }),
    ...target.others.map((address) => ({
      ...plain,
      address,
      echoAddress: isIPv4(address) ? address : "",
      isPublished,
    })),
  ];
}

/**
 * Finds the node that has an address. Hosts may have the same one on a bridge of their own, so the caller's comes
 * first.
 */
export function calledNode({ snapshot, task }: Question, address: string): Node | undefined {
  const nodes = [snapshot.nodes.get(task?.nodeId ?? "") ?? [], ...snapshot.nodes.values()].flat();
  return nodes.find((one) => [one.status?.addr, ...callingAddresses(one, !isIPv4(address))].includes(address));
}

/** Finds the service that publishes a TCP port on a node. */
export function publisherAt(snapshot: ClusterSnapshot, nodeId: string, published: number) {
  for (const service of snapshot.services.values()) {
    const port = service.endpoint?.ports.find(
      (one) => one.publishedPort === published && one.protocol === Protocol.TCP,
    );
    const hasTask = () => runningTasks(snapshot, service).some((task) => task.nodeId === nodeId);
    if (port && (port.publishMode !== PublishMode.HOST || hasTask())) return { service, port };
  }
  return undefined;
}
