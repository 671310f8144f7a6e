/** Asks the cluster for its published ports and routes, and tries them from the host "outside". */
import { once } from "node:events";
import { connectTcp, openNamespace } from "../../../netns/index.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import type { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { serviceName } from "../../../src/operations/objects.js";
import { ADDRESSES, LOGIN, PAGE, type Visitor } from "./services.js";
import { HOSTS } from "./story.js";

export const OUTSIDE = "outside";
const PATIENCE_MS = 2000;
const PROXY_PORT = 80;

/** A published port, or a request to a route. */
export interface Way {
  readonly service: string;
  readonly port: number;
  readonly host?: string;
  readonly path?: string;
  /** The node of a port in host mode. */
  readonly nodeId?: string;
}

export interface Attempt {
  readonly way: Way;
  readonly visitor: Visitor;
  readonly node: string;
  readonly family: 4 | 6;
}

/** @param tasks those that run */
export function waysOf(service: Service, tasks: readonly Task[], ingress: IngressStatus | undefined): readonly Way[] {
  const portWay = ({ protocol, publishedPort }: PortConfig): Way => {
    if (protocol !== Protocol.TCP) throw new Error(`port ${publishedPort} cannot be tried, because it is not TCP`);
    return { service: serviceName(service), port: publishedPort };
  };
  const ports = (service.endpoint?.ports ?? []).flatMap((port) =>
    port.publishMode === PublishMode.HOST ? tasks.map(({ nodeId }) => ({ ...portWay(port), nodeId })) : portWay(port),
  );
  const routes = (ingress?.settings?.isEnabled ? ingress.routes : []).flatMap(({ route }) => {
    if (!route?.shares.some(({ serviceId }) => serviceId === service.id)) return [];
    const paths = route.path === "/" ? ["/"] : [route.path, `${route.path}.json`];
    return paths.map((path) => ({ service: serviceName(service), port: PROXY_PORT, host: route.host, path }));
  });
  return [...ports, ...routes];
}

export function wayText({ service, port, host, path }: Way): string {
  return host === undefined ? `port ${port} of ${service}` : `http://${host}${path}`;
}

export function attemptText({ way, visitor, node, family }: Attempt): string {
  return `the ${visitor.place} ${visitor.hasPassword ? "with" : "without"} the password, at ${wayText(way)} on ${node} over IPv${family}`;
}

function sixOf(host: string): string {
  return `2001:db8::${[...HOSTS, OUTSIDE].indexOf(host) + 1}`;
}

/** Gives the host "outside" the visitors' addresses, and the nodes a route to each. */
export function connectVisitors(cluster: Cluster): void {
  for (const host of [...HOSTS, OUTSIDE])
    cluster.run(host, ["ip", "address", "add", `${sixOf(host)}/64`, "dev", "eth0", "nodad"]);
  for (const address of Object.values(ADDRESSES).flat()) {
    cluster.run(OUTSIDE, ["ip", "address", "add", address, "dev", "lo"]);
    const router = address.includes(":") ? sixOf(OUTSIDE) : cluster.host(OUTSIDE).address;
    for (const host of HOSTS) cluster.run(host, ["ip", "route", "add", address, "via", router]);
  }
}

/** Whether a task answers. The relay for IPv6 clients and the proxy accept a connection before they judge its client. */
export async function passes(cluster: Cluster, { way, visitor, node, family }: Attempt): Promise<boolean> {
  using namespace = openNamespace(cluster.host(OUTSIDE).namespace);
  const to = { address: family === 4 ? cluster.host(node).address : sixOf(node), port: way.port };
  const socket = connectTcp(namespace, to, { address: ADDRESSES[visitor.place][family === 4 ? 0 : 1], port: 0 });
  let answer = "";
  socket.on("data", (bytes: Buffer) => {
    answer += bytes.toString();
  });
  const login = visitor.hasPassword ? `authorization: Basic ${btoa(LOGIN.auth)}\r\n` : "";
  socket.write(`GET ${way.path ?? "/"} HTTP/1.1\r\nhost: ${way.host ?? "any"}\r\nconnection: close\r\n${login}\r\n`);
  await once(socket, "close", { signal: AbortSignal.timeout(PATIENCE_MS) }).catch(() => {});
  socket.destroy();
  return way.host === undefined ? answer !== "" : answer.includes(PAGE);
}
