/** Says which ports of this node are in use: by services, by tasks, and by the host's own programs. */

import type { TakenPorts } from "../../agent/attachments/node-ports.js";
import type { ClusterView } from "../../agent/cluster-view.js";
import type { ProxiedPorts } from "../../agent/ipv6-clients/port-proxy.js";
import { HostReachReader } from "../../agent/network/kernel/host-reach.js";
import { hostListeningPorts, hostServicePorts, hostSockets } from "../../agent/network/kernel/listening-ports.js";
import type { LocalTask } from "../../agent/network/local-task.js";
import { hasIpv6Egress } from "../../agent/network/wanted/ipv6-egress.js";
import { transportProtocol } from "../../agent/network/wanted/virtual-services.js";
import type { HostSocket } from "../../api/generated/tswarm/v1/network_report.js";
import type { ForwardedIpv6, PublishedService } from "../../api/generated/tswarm/v1/node.js";
import { LastResult } from "../../async/last-result.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { formatListeners, takesSocket } from "../../model/ports/host-listeners.js";
import { portRanges } from "../../model/ports/port-ranges.js";
import { type RowPort, rowPorts } from "../../model/ports/publish-rows.js";
import { interfaceAddresses } from "./interface-addresses.js";

/** The most sockets that a node reports as taken. */
const MAX_TAKEN = 64;

export interface PortSources {
  readonly view: () => ClusterView;
  readonly tasks: () => readonly LocalTask[];
  /** Returns the ports of the proxy for IPv6 clients, which is not one of the host's own programs. */
  readonly proxied: () => ProxiedPorts;
  readonly isRelayClosed?: (port: { readonly protocol: string; readonly port: number }) => boolean;
  /** Returns the state of the ingress proxy, which is not one of them either; undefined on a node without one. */
  readonly ingress?: () => { readonly isRunning: boolean } | undefined;
  readonly dataPathPort: number;
  readonly tunnelAddress?: string;
}

export class PortsInUse {
  readonly #sources: PortSources;
  readonly #hostReach: HostReachReader;
  readonly #published = new LastResult<TakenPorts["published"]>();
  readonly #ofProxies = new LastResult<Record<"tcp" | "udp", readonly number[]>>();

  constructor(sources: PortSources) {
    this.#sources = sources;
    this.#hostReach = new HostReachReader(sources.tunnelAddress);
  }

  /** The ports that tasks and services have published. */
  get published(): TakenPorts["published"] {
    const { view, tasks } = this.#sources;
    const rows = [...view().services.values()];
    const own = tasks().map(({ hostPorts }) => hostPorts);
    return this.#published.get([...rows, ...own], () => [
      ...rows
        .flatMap(rowPorts)
        .map(({ protocol, publishedPort }) => ({ protocol: transportProtocol(protocol), publishedPort })),
      ...own.flat(),
    ]);
  }

  /** The ports of the routing mesh and of this node's tasks, by service. Standalone containers get no name. */
  get byService(): PublishedService[] {
    const { view, tasks } = this.#sources;
    const mesh = [...view().services.values()].map((row) => ({
      name: row.name,
      ports: rowPorts(row).map((port) => ({ ...port, targetPort: port.publishedPort })),
      hasNativeIpv6: row.hasNativeIpv6 === true,
      allowFrom: row.guarded?.allowFrom,
    }));
    const own = tasks().map((task) => ({
      name: task.serviceId === "" ? "" : task.serviceName,
      ports: task.hostPorts,
      hasNativeIpv6: task.hasNativePorts === true,
      allowFrom: task.allowFrom,
    }));
    return [...mesh, ...own]
      .filter(({ ports }) => ports.length > 0)
      .map(({ ports, ...service }) => ({
        ...service,
        ports: ports.map(({ protocol, publishedPort, targetPort, addresses = [] }) => ({
          protocol,
          publishedPort,
          targetPort,
          addresses: [...addresses],
          ...(this.#sources.isRelayClosed?.({ protocol, port: publishedPort }) && { isRelayClosed: true }),
        })),
      }));
  }

  /** What the host passes on over IPv6. */
  get forwardedIpv6(): ForwardedIpv6 {
    const { tasks } = this.#sources;
    return {
      nativePorts: this.byService.flatMap(({ hasNativeIpv6, ports }) => (hasNativeIpv6 ? ports : [])),
      relayedPorts: this.#proxiedPorts("tcp"),
      hasOutbound: tasks().some((task) => this.#hasOutbound(task)),
    };
  }

  /** The ports that a standalone container cannot publish. */
  get taken(): TakenPorts {
    const own = (protocol: "tcp" | "udp") => hostListeningPorts(protocol, this.#portsOfProxies[protocol]);
    // The ingress proxy keeps its ports while it restarts.
    const tcp = new Set([...own("tcp"), ...(this.#sources.ingress?.() ? PROXY_PORTS : [])]);
    return { published: this.published, listening: { tcp, udp: own("udp") } };
  }

  /** The ports on which the host's own programs listen, as the node reports them. */
  get hostListeners(): string {
    return formatListeners(hostServicePorts(this.#sources.dataPathPort, this.#portsOfProxies));
  }

  /** Returns where the host's programs, and the containers for which this node publishes ports, listen. @param keys such as "5432/tcp" */
  socketsAt(keys: readonly string[]): HostSocket[] {
    const asked = new Set(keys);
    const containers = this.#sources.tasks().filter(({ serviceId }) => serviceId === "");
    const ofContainers = containers.flatMap(({ name: container, hostPorts }) =>
      hostPorts.map((one) => ({ port: keyOf(one), address: one.hostAddress ?? "0.0.0.0", container })),
    );
    return [...ofContainers.filter(({ port }) => asked.has(port)), ...this.#programsAt(keys)];
  }

  /**
   * Returns the sockets of programs whose connections go to a service. Of a range, only the first port is looked at.
   * @param serviceId "" for all services
   */
  takenSockets(serviceId = ""): HostSocket[] {
    const { view, tasks } = this.#sources;
    const publishers = [
      ...[...view().services.values()].map((row) => ({
        id: row.serviceId,
        ports: rowPorts(row),
        isNative: row.hasNativeIpv6,
      })),
      ...tasks().map((task) => ({ id: task.serviceId, ports: task.hostPorts, isNative: task.hasNativePorts })),
    ].filter(({ id }) => id !== "" && (serviceId === "" || id === serviceId));
    const published = publishers.flatMap(({ ports, isNative = false }) =>
      portRanges<NumberedPort>(ports).map(({ addresses, ...port }) => ({ key: keyOf(port), addresses, isNative })),
    );
    const byKey = Map.groupBy(published, ({ key }) => key);
    const sockets = this.#programsAt([...byKey.keys()]);
    const own = sockets.length > 0 ? interfaceAddresses() : [];
    const taken = sockets.filter(({ port, address }) => byKey.get(port)!.some((one) => takesSocket(one, address, own)));
    return taken.slice(0, MAX_TAKEN);
  }

  /** Returns a line for each published port that hides a program of the host. @param serviceId "" for all services */
  hidden(serviceId: string): readonly string[] {
    const ports = new Set(this.takenSockets(serviceId).map(({ port }) => port));
    return [...ports].map((port) => `:${port} → the host's own listener on this port gets no traffic`);
  }

  #programsAt(keys: readonly string[]): HostSocket[] {
    return (["tcp", "udp"] as const).flatMap((protocol) => {
      const ports = new Set(keys.flatMap((key) => (key.endsWith(`/${protocol}`) ? Number.parseInt(key, 10) : [])));
      if (protocol === "tcp" && this.#sources.ingress?.()?.isRunning)
        for (const port of PROXY_PORTS) ports.delete(port);
      const relayed = new Set(this.#proxiedPorts(protocol));
      const found = hostSockets(protocol, ports, relayed);
      return found.map(({ address, port }) => ({ port: `${port}/${protocol}`, address, container: "" }));
    });
  }

  get #portsOfProxies(): Readonly<Record<"tcp" | "udp", readonly number[]>> {
    const hasIngress = this.#sources.ingress?.()?.isRunning;
    return this.#ofProxies.get([this.#sources.proxied(), hasIngress], () => ({
      tcp: [...this.#proxiedPorts("tcp"), ...(hasIngress ? PROXY_PORTS : [])],
      udp: this.#proxiedPorts("udp"),
    }));
  }

  #hasOutbound(task: LocalTask): boolean {
    return (
      task.ipv6Egress !== undefined &&
      hasIpv6Egress(task, { hostReach: this.#hostReach.read(task.ipv6Egress === "all-hosts") })
    );
  }

  #proxiedPorts(protocol: "tcp" | "udp"): number[] {
    const { [protocol]: open, bound = [] } = this.#sources.proxied();
    return [...open, ...bound.filter((one) => one.protocol === protocol).map(({ port }) => port)];
  }
}

type NumberedPort = Pick<RowPort, "protocol" | "publishedPort" | "targetPort" | "addresses">;

function keyOf({ protocol, publishedPort }: Pick<RowPort, "protocol" | "publishedPort">): string {
  return `${publishedPort}/${protocol.toLowerCase()}`;
}
