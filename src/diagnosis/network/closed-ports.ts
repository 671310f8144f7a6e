/** Finds the ports that a host's firewall closes for everybody, although the cluster serves something at them. This module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ClosedPort } from "../../api/generated/tswarm/v1/network_report.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { nameList, nodeList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { type HttpRoute, routesOf, servicesOf } from "../ingress/routes.js";
import type { Problem } from "../problem.js";
import { nodeArgument, nodeSubject, readable, serviceSubject, tsctl } from "../wording.js";

/** What it means that a port is closed. */
interface Effect {
  readonly severity: Problem["severity"];
  readonly text: string;
  readonly services: readonly Service[];
}

export function closedPortProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const found = reportsOf(snapshot).flatMap(([node, { network }]) =>
    (network?.closedPorts ?? []).flatMap((closed) => {
      const effect =
        closed.targetPort > 0
          ? onServices(snapshot, closed, network?.relayOpenings?.all)
          : onNode(snapshot, node, closed.port);
      return effect ? { name: portName(closed), problem: problemOf(snapshot, node, closed, effect) } : [];
    }),
  );
  // Hosts often have the same rules.
  return [...Map.groupBy(found, ({ name }) => name)].map(([name, alike]) => {
    const parts = alike.map(({ problem }) => problem);
    const [first, ...others] = parts as [Problem, ...Problem[]];
    if (others.length === 0) return first;
    const nodes = others.map(({ subject }) => subject);
    const cause = `${first.cause}; port ${name} is also closed on ${nodeList(nodes.map((one) => one.name))}`;
    return { ...first, cause, affected: [...nodes, ...(first.affected ?? [])], parts };
  });
}

/** Finds the ports that a firewall closes to IPv4 strangers, and that the relay has kept open since an upgrade. */
export function relayOpeningProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return reportsOf(snapshot).flatMap(([node, { network }]) =>
    (network?.relayOpenings?.all ?? []).flatMap((closed): Problem | [] => {
      const services = publishersOf(snapshot, closed);
      if (services.length === 0) return [];
      return {
        kind: "relay-open",
        key: `node/${node.id}/relayed-port/${portName(closed)}`,
        severity: "warning",
        subject: nodeSubject(node),
        affected: services.map(serviceSubject),
        summary: `its firewall closes port ${portName(closed)} to strangers only over IPv4`,
        cause: `IPv6 clients of ${nameList(services.map(serviceName))} do not meet ${readable(snapshot, closed.blockedBy)}; list the allowed clients in the service's label ${ALLOW_FROM_LABEL}`,
        command: tsctl("doctor --node", nodeArgument(snapshot, node)),
      };
    }),
  );
}

function problemOf(snapshot: ClusterSnapshot, node: Node, closed: ClosedPort, effect: Effect): Problem {
  return {
    kind: "port-closed",
    key: `node/${node.id}/${closed.targetPort > 0 ? "published-port" : "port"}/${portName(closed)}`,
    severity: effect.severity,
    subject: nodeSubject(node),
    affected: effect.services.map(serviceSubject),
    summary: `its firewall closes port ${portName(closed)}`,
    cause: `${effect.text}; the port is blocked by ${readable(snapshot, closed.blockedBy)}`,
    command: tsctl("doctor --node", nodeArgument(snapshot, node)),
  };
}

function portName({ port, protocol }: ClosedPort): string {
  return `${port}/${protocol === "udp" ? "udp" : "tcp"}`;
}

/** It is only a warning, since some ports are published for the host's own programs. */
function onServices(
  snapshot: ClusterSnapshot,
  closed: ClosedPort,
  relayOpenings: readonly ClosedPort[] = [],
): Effect | undefined {
  const services = publishersOf(snapshot, closed);
  if (services.length === 0) return undefined;
  const mayServeIpv6 =
    relayOpenings.some((one) => portName(one) === portName(closed)) ||
    services.some(({ spec }) => hasNativeIpv6(spec) || spec?.annotations?.labels[ALLOW_FROM_LABEL] !== undefined);
  const text = `no other host reaches ${nameList(services.map(serviceName))} at this node${mayServeIpv6 ? " over IPv4" : ""}`;
  return { severity: "warning", text, services };
}

function publishersOf(snapshot: ClusterSnapshot, { port, protocol }: ClosedPort): readonly Service[] {
  const wanted = protocol === "udp" ? Protocol.UDP : Protocol.TCP;
  return [...snapshot.services.values()].filter(({ endpoint }) =>
    endpoint?.ports.some((one) => one.publishedPort === port && one.protocol === wanted),
  );
}

function onNode(snapshot: ClusterSnapshot, node: Node, port: number): Effect | undefined {
  if (node.managerStatus?.addr.endsWith(`:${port}`)) {
    const text = "other nodes cannot open new connections to this manager";
    return snapshot.nodes.size > 1 ? { severity: "warning", text, services: [] } : undefined;
  }
  const { all, proxies, certificates } = routesOf(snapshot);
  if (!proxies.has(node.id) || !PROXY_PORTS.some((one) => one === port)) return undefined;
  const served = all.filter(({ isPlain }) => isPlain === (port === 80));
  if (served.length > 0) {
    return {
      severity: "error",
      text: `no client reaches ${hostsOf(served)} at this node`,
      services: servicesOf(served),
    };
  }
  if (port === 443) return undefined;
  // Whoever gets certificates in another way may close port 80.
  const domains = snapshot.ingress?.settings?.dns?.domains ?? [];
  const usesDns = (host: string) => domains.some((domain) => `.${host}`.endsWith(`.${domain}`));
  const validated = all.filter(({ host }) => certificates.get(host)?.source === "acme" && !usesDns(host));
  if (validated.length === 0) return undefined;
  const text = `this node cannot redirect visitors to HTTPS, and cannot answer the CA's HTTP challenge for ${hostsOf(validated)}`;
  return { severity: "warning", text, services: servicesOf(validated) };
}

function hostsOf(routes: readonly HttpRoute[]): string {
  return nameList([...new Set(routes.map(({ host }) => host))]);
}
