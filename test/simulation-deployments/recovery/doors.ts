/** Says who gets in. A door is a text such as "shop: port for client 2"; client 0 is a stranger. */

import type { ProxySettings } from "../../../src/agent/ingress/wanted.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import type { RouteShare } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { publishingOf, restrictionOf } from "../../../src/model/ports/publish-label.js";
import { clientAddress, EVERYBODY, passwordText, portOf } from "./files.js";
import type { Container, SimulatedNode } from "./node.js";
import { NAMES, type Name, type Settings, VISITORS } from "./story.js";

const ALL = Array.from({ length: VISITORS + 1 }, (_, number) => number);
/** The worker no longer lists a task that it is removing, whose lists hold until it has ended. */
const lastSeen = new WeakMap<Container, Task>();

/** Lists the doors that the user's files leave open. */
export function wantedDoors(name: Name, settings: Settings): readonly string[] {
  const { port, isPortLocal, portClient, hasRoute, routeClient, password } = settings;
  const only = (number: number): readonly number[] => (number === 0 ? ALL : [number]);
  return [
    ...(port === "none" || isPortLocal ? [] : portDoors(name, only(portClient))),
    ...(hasRoute ? routeDoors(name, only(routeClient), only(password)) : []),
  ];
}

/** Lists the doors behind which a task answers, by the rows, the routes and the tasks that the nodes were sent. */
export function openDoors(nodes: readonly SimulatedNode[]): ReadonlySet<string> {
  const serving = new Set(nodes.flatMap(({ containers }) => containers.map(({ task }) => task.serviceId)));
  return new Set(
    nodes.flatMap((node) => [...mesh(node, serving), ...hostPorts(node), ...routes(node.proxy.served, serving)]),
  );
}

function mesh({ rows }: SimulatedNode, serving: ReadonlySet<string>): readonly string[] {
  return [...rows.view().services.values()]
    .filter(({ serviceId }) => serving.has(serviceId))
    .flatMap(({ ports, guarded }) => [
      ...ports.flatMap(({ publishedPort }) => portDoors(ownerOf(publishedPort), ALL)),
      ...(guarded?.ports ?? [])
        .filter(({ addresses }) => !addresses.includes("127.0.0.1"))
        .flatMap(({ publishedPort }) => portDoors(ownerOf(publishedPort), listed(guarded!.allowFrom))),
    ]);
}

function hostPorts({ worker, containers }: SimulatedNode): readonly string[] {
  return containers.flatMap((container) => {
    const present = worker.tasks().find(({ id }) => id === container.task.id);
    const task = present ?? lastSeen.get(container) ?? container.task;
    lastSeen.set(container, task);
    const publishing = publishingOf(task);
    const list = task.serviceAnnotations?.labels["tswarm.allow-from"];
    return (publishing.endpoint?.ports ?? [])
      .filter((port) => port.publishMode === PublishMode.HOST && !restrictionOf(publishing).addressesOf(port))
      .flatMap(({ publishedPort }) => portDoors(ownerOf(publishedPort), list === undefined ? ALL : listed(list)));
  });
}

function routes(config: ProxySettings | undefined, serving: ReadonlySet<string>): readonly string[] {
  const doorsOf = (name: Name, { rules, serviceId }: RouteShare): readonly string[] => {
    if (!serving.has(serviceId) || rules?.closedBecause || rules?.denies) return [];
    const users = config!.passwordFiles.find(({ secretId }) => secretId === rules?.basicAuth?.secretId)?.text;
    const passwords = ALL.filter((number) => !rules?.basicAuth || users?.includes(passwordText(number)));
    return routeDoors(name, rules?.allowed.length ? listed(rules.allowed.join()) : ALL, passwords);
  };
  return (config?.routes ?? []).flatMap(({ host, shares }) =>
    shares.flatMap((share) => doorsOf(host.split(".")[0] as Name, share)),
  );
}

function listed(list: string): readonly number[] {
  return ALL.filter((client) => list === EVERYBODY || list.includes(clientAddress(client)));
}

function ownerOf(port: number): Name {
  return NAMES.find((name) => portOf(name) === port)!;
}

function portDoors(name: Name, clients: readonly number[]): readonly string[] {
  return clients.map((client) => `${name}: port for client ${client}`);
}

function routeDoors(name: Name, clients: readonly number[], passwords: readonly number[]): readonly string[] {
  return clients.flatMap((client) => passwords.map((one) => `${name}: route for client ${client}, password ${one}`));
}
