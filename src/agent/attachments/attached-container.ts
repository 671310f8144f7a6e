/**
 * A container that a user started with `docker run --network shop` on networks of the cluster, as its node remembers it. The engine
 * starts such a container again by itself, also before it answers any request, so nothing here is asked of the engine when that happens.
 * This module is pure.
 */
import { dirname } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { mayAdministerNetwork } from "../../model/privileges/host-privileges.js";
import type { ContainerDetails } from "../engine/engine-types.js";
import type { ContainerNamespace, PublishedPort } from "../network/local-task.js";

export interface RequestedNetwork {
  /** The name or the id of the network, as it was given. */
  readonly target: string;
  readonly aliases: readonly string[];
  /** Addresses that were asked for, at most one of each family. */
  readonly addresses: readonly string[];
  /** Its values of `--link`. */
  readonly links?: readonly string[];
}

/** The id and name of a requested network, as the node has last learned them. */
export interface KnownNetwork {
  readonly target: string;
  readonly id: string;
  readonly name: string;
}

export interface AttachedContainer {
  readonly id: string;
  readonly name: string;
  readonly hostname: string;
  /** The network mode that the container was created with, which the engine does not know if it is a network of the cluster. */
  readonly mode: string;
  readonly networks: readonly RequestedNetwork[];
  readonly known?: readonly KnownNetwork[];
  /** The ports that the agent publishes while the container is on no network of the engine that leads outside. */
  readonly ports: readonly PublishedPort[];
  /** Lines for its hosts file, such as "192.0.2.7 db". */
  readonly hosts: readonly string[];
  readonly nameServers: readonly string[];
  readonly searchDomains: readonly string[];
  readonly resolverOptions: readonly string[];
  /** Absent for a container that version 0.7.0 has attached, which keeps the host's resolver. */
  readonly usesEngineDns?: boolean;
  /** Whether it has the right to change the links, routes and firewall of its namespace. */
  readonly administersNetwork?: boolean;
}

type Bindings = Readonly<Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>>;

/** The engine's inspect response for a standalone container. */
export interface CreatedDetails extends ContainerDetails {
  readonly HostnamePath?: string;
  readonly HostsPath?: string;
  readonly ResolvConfPath?: string;
  readonly Config: ContainerDetails["Config"] & {
    readonly Hostname?: string;
  };
  readonly HostConfig: {
    readonly PortBindings?: Bindings | null;
    readonly PublishAllPorts?: boolean;
    readonly Dns?: readonly string[] | null;
    readonly DnsSearch?: readonly string[] | null;
    readonly DnsOptions?: readonly string[] | null;
    readonly Privileged?: boolean;
    readonly CapAdd?: readonly string[] | null;
    readonly ExtraHosts?: readonly string[] | null;
  };
}

export interface RequestedNetworks {
  readonly mode: string;
  readonly networks: readonly RequestedNetwork[];
  readonly known?: readonly KnownNetwork[];
  /** Whether the engine is about to connect the container to one of its own networks. */
  readonly isEngineConnecting?: boolean;
}

/** The word by which `--add-host` names the node itself, as in Docker. */
const HOST_GATEWAY = "host-gateway";
const ANY_ADDRESS = new Set(["", "0.0.0.0", "::"]);
const IPV4 = /^\d+(\.\d+){3}$/;

/** An error that says in one line why the requested networks or ports are unavailable. */
export class AttachmentRequestError extends Error {
  override readonly name = "AttachmentRequestError";
}

/**
 * Builds the record of a container from the engine's inspect response and the requested networks.
 * @param nodeAddress an address of the node that containers reach
 * @param freePort chooses a port of the node for a container that names none
 * @throws AttachmentRequestError for a port that cannot be published in this way
 */
export function attachedContainer(
  { Id: id, Name: name, Config: config, HostConfig: host, NetworkSettings: settings }: CreatedDetails,
  requested: RequestedNetworks,
  nodeAddress: string,
  freePort: (protocol: PublishedPort["protocol"], first: number, last: number) => number,
): AttachedContainer {
  const isOnEngineNetwork = Object.keys(settings?.Networks ?? {}).some((network) => network !== "none");
  return {
    id,
    name: name.replace(/^\//, ""),
    hostname: config.Hostname || id.slice(0, 12),
    mode: requested.mode,
    networks: requested.networks,
    ports: publishedPorts(bindingsOf(config, host), freePort, isOnEngineNetwork),
    hosts: (host.ExtraHosts ?? []).map((text) => hostsLine(text, nodeAddress)),
    nameServers: host.Dns ?? [],
    searchDomains: host.DnsSearch ?? [],
    resolverOptions: host.DnsOptions ?? [],
    usesEngineDns: true,
    ...(mayAdministerNetwork(host.Privileged ?? false, host.CapAdd ?? []) && { administersNetwork: true }),
  };
}

function bindingsOf(config: CreatedDetails["Config"], host: CreatedDetails["HostConfig"]): Bindings {
  const exposed = host.PublishAllPorts ? Object.keys(config.ExposedPorts ?? {}) : [];
  return { ...Object.fromEntries(exposed.map((port) => [port, [{}]])), ...host.PortBindings };
}

function publishedPorts(
  bindings: Bindings,
  freePort: Parameters<typeof attachedContainer>[3],
  isOnEngineNetwork: boolean,
): readonly PublishedPort[] {
  return Object.entries(bindings).flatMap(([key, hostBindings]) => {
    const [port = "", protocolName = "tcp"] = key.split("/");
    const protocol = protocolName as PublishedPort["protocol"];
    return (hostBindings?.length ? hostBindings : [{}]).flatMap(({ HostIp: address = "", HostPort: wanted = "" }) => {
      if (!ANY_ADDRESS.has(address) && !IPV4.test(address)) {
        if (isOnEngineNetwork) return [];
        throw new AttachmentRequestError(
          `port ${port} cannot be published at ${address}; specify an IPv4 address of this node, or leave the address out`,
        );
      }
      const [first = 0, last = first] = wanted.split("-").map(Number);
      const publishedPort = first > 0 && first === last ? first : freePort(protocol, first, last);
      const hostAddress = ANY_ADDRESS.has(address) ? {} : { hostAddress: address };
      return { protocol, targetPort: Number(port), publishedPort, ...hostAddress };
    });
  });
}

/** Returns the record with what is known of its networks now; the newer entries come first. */
export function withKnown(container: AttachedContainer, newer: readonly KnownNetwork[]): AttachedContainer {
  const all = [...newer, ...(container.known ?? [])];
  return {
    ...container,
    known: container.networks.flatMap(({ target }) => all.find((one) => one.target === target) ?? []),
  };
}

/** Returns the namespace of a running container. */
export function namespaceOf(details: CreatedDetails): ContainerNamespace | undefined {
  const path = details.NetworkSettings?.SandboxKey;
  // A file that the user has mounted takes the place of the engine's.
  const file = [details.HostnamePath, details.HostsPath, details.ResolvConfPath].find((one) =>
    one?.includes(`/containers/${details.Id}/`),
  );
  return details.State.Running && path && file ? { path, folder: dirname(file) } : undefined;
}

/** Turns "db:192.0.2.7" or "db=192.0.2.7" into a line of a hosts file. */
function hostsLine(text: string, nodeAddress: string): string {
  const [, name = text, address = ""] = /^([^:=]+)[:=](.*)$/.exec(text) ?? [];
  return `${address === HOST_GATEWAY ? nodeAddress : address.replace(/^\[(.*)\]$/, "$1")}\t${name}`;
}

/** The names by which others on a network reach a container, besides its own: as in Docker, the beginning of its id is one. */
export function aliasesOn({ id }: AttachedContainer, { aliases }: RequestedNetwork): readonly string[] {
  return [...new Set([id.slice(0, 12), ...aliases])];
}

/** Returns the attachment's task as the node's network needs it: with the names and the resolver of its container. */
export function taskOfContainer(task: Task, container: AttachedContainer): Task {
  const { name, hostname, hosts, nameServers, searchDomains, resolverOptions } = container;
  const dnsConfig = { nameservers: [...nameServers], search: [...searchDomains], options: [...resolverOptions] };
  const value = ContainerSpec.fromPartial({ hostname, hosts: [...hosts], dnsConfig });
  return {
    ...task,
    annotations: { name, labels: task.annotations?.labels ?? {}, indices: [] },
    spec: { ...task.spec!, runtime: { $case: "container", value } },
  };
}

/** Returns the id of the container that a task attaches to networks; undefined for a task that runs something itself. */
export function containerOfAttachment({ spec }: Task): string | undefined {
  return spec?.runtime?.$case === "attachment" ? spec.runtime.value.containerId : undefined;
}
