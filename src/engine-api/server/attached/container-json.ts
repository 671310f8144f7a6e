/**
 * Adds the cluster's networks and the ports that tswarm publishes to the engine's JSON of containers, those of tasks and standalone ones. The engine
 * knows only its own networks. This module is pure.
 */

import { createHash } from "node:crypto";
import type { AttachedContainer, AttachedNetwork, AttachedPort } from "../../../api/generated/tswarm/v1/attachment.js";
import type { GatewayInterface, TaskNetworks } from "../../../api/generated/tswarm/v1/local_networks.js";
import { taskIdOfContainer } from "../../../model/labels/container-task.js";
import { NODE_LABEL } from "../../../model/labels/spec-labels.js";
import { linksIn } from "../../../model/network/container-links.js";

export type Fields = Readonly<Record<string, unknown>>;
export type Labels = Readonly<Record<string, string>> | null;
type Networks = Readonly<Record<string, Fields>>;
type Bindings = Readonly<Record<string, readonly object[] | null>>;

/** The fields of an inspected container that are read here. */
export interface InspectedContainer {
  readonly Id: string;
  readonly Name: string;
  readonly State: { readonly Running: boolean; readonly Pid: number };
  readonly Config: {
    readonly Hostname: string;
    readonly Labels: Labels;
    readonly ExposedPorts?: Fields | null;
    readonly NetworkDisabled?: boolean;
  };
  readonly HostConfig: Mounted & { readonly NetworkMode: string; readonly Runtime?: string };
  readonly Mounts: readonly Mount[] | null;
  readonly NetworkSettings: { readonly Ports: Bindings | null; readonly Networks: Networks | null };
}

/** The fields of a listed container that are read here. */
export interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly State: string;
  readonly Labels: Labels;
  readonly Ports: readonly ListedPort[] | null;
  readonly HostConfig: { readonly NetworkMode: string };
  readonly Mounts: readonly Mount[] | null;
  readonly NetworkSettings: { readonly Networks: Networks | null } | null;
}

interface ListedPort {
  readonly IP?: string;
  readonly PrivatePort: number;
  readonly PublicPort?: number;
  readonly Type: string;
}

interface Mount {
  readonly Source?: string;
}

interface Mounted {
  readonly Mounts?: readonly Mount[] | null;
  readonly Binds?: readonly string[] | null;
}

/** What tswarm has given a container. */
export interface Networking {
  readonly container: AttachedContainer;
  readonly isTask?: boolean;
  /** For a task without any overlay. Docker puts it on the engine's bridge, and clients expect that name with an id that they can inspect. */
  readonly bridge?: { readonly networkId: string; readonly gateway: GatewayInterface | undefined };
}

const ANY_ADDRESS = "0.0.0.0";
/** From this minor version of the API on (Docker 27), a container that has ended has no `SandboxID`. */
const NO_ENDED_SANDBOX_SINCE = 46;
/** From this minor version of the API on, `Aliases` has only what was asked for. Before, it has the container's short id and its hostname too. */
const PLAIN_ALIASES_SINCE = 45;
/** From this minor version on, `NetworkSettings` does not repeat the settings of the network `bridge`. */
const ONLY_NETWORKS_SINCE = 52;

/**
 * Returns the id of the task of tswarm that a container runs; "" for other containers.
 * @param name without it, the result is the task for which the container was created
 */
export function taskIdOf(labels: Labels, name?: string): string {
  return (labels?.[NODE_LABEL] && taskIdOfContainer(labels, name)) || "";
}

/** Returns an id that looks like Docker's for the endpoint of a task, an attachment or a node. */
export function endpointId(ownerId: string, networkId: string): string {
  return createHash("sha256").update(`${ownerId}/${networkId}`).digest("hex");
}

/** As in Docker, a task on overlays has the network mode `bridge`. @param bridgeId the id of the engine's network `bridge` */
export function networkingOfTask({ container, gateway }: TaskNetworks, bridgeId: string): Networking {
  const { networkMode, networks } = container!;
  return {
    container: { ...container!, networkMode: networkMode || "bridge" },
    isTask: true,
    ...(networkMode === "" && networks.length === 0 && { bridge: { networkId: bridgeId, gateway } }),
  };
}

/** Returns the inspection of a container with its networks and ports in it. */
export function containerToJson<T extends InspectedContainer>(engine: T, networking: Networking, version: number): T {
  const { Id, Name, State, Config, HostConfig: host, NetworkSettings: settings } = engine;
  const { container, isTask, bridge } = networking;
  const shortId = Id.slice(0, 12);
  const hostname = Config.Hostname;
  const own = networksOf(Id, networking, State.Running, (aliases) => {
    const shown = version < PLAIN_ALIASES_SINCE ? [...new Set([...aliases, shortId, hostname])] : aliases;
    const names = [...new Set([Name.slice(1), ...aliases, shortId, hostname])];
    return { Aliases: shown.length > 0 ? shown : null, DNSNames: names };
  });
  const exposed = Object.keys(Config.ExposedPorts ?? {}).map((port) => [port, null]);
  const ports = withBindings({ ...Object.fromEntries(exposed), ...settings.Ports }, container.ports, ANY_ADDRESS);
  const repeatsBridge = version < ONLY_NETWORKS_SINCE || "IPAddress" in settings;
  const { IPAddress, IPPrefixLen, Gateway, MacAddress, EndpointID } = own.bridge ?? {};
  // The engine has no sandbox for the container of a task.
  const { NetworkDisabled: lacksSandbox, ...config } = Config;
  const sandbox = {
    ...((State.Running || version < NO_ENDED_SANDBOX_SINCE) && { SandboxID: endpointId(Id, "sandbox") }),
    ...(State.Running && { SandboxKey: `/proc/${State.Pid}/ns/net` }),
  };
  return {
    ...engine,
    ...(isTask && { Config: config }),
    HostConfig: {
      ...host,
      NetworkMode: container.networkMode || host.NetworkMode,
      // A standalone container has its own.
      ...(isTask && { PortBindings: withBindings({}, container.ports, "") }),
    },
    NetworkSettings: {
      ...settings,
      ...(isTask && lacksSandbox && sandbox),
      ...(bridge && repeatsBridge && { IPAddress, IPPrefixLen, Gateway, MacAddress, EndpointID }),
      Ports: State.Running ? ports : {},
      Networks: { ...ofEngine(settings.Networks), ...own },
    },
  };
}

/**
 * Returns an entry of the list of containers with its networks and ports in it.
 * @param exposed the ports that the container exposes, such as "80/tcp". The engine lists none of a container without a network of its own
 */
export function summaryToJson<T extends ListedContainer>(
  engine: T,
  networking: Networking,
  exposed: readonly string[],
): T {
  const { container } = networking;
  const isRunning = isUp(engine);
  const published: readonly ListedPort[] = [
    ...(engine.Ports ?? []).filter(({ PublicPort }) => PublicPort),
    ...container.ports.map(({ hostAddress, targetPort, publishedPort, protocol }) => ({
      IP: hostAddress || ANY_ADDRESS,
      PrivatePort: targetPort,
      PublicPort: publishedPort,
      Type: protocol,
    })),
  ];
  const keyOf = ({ PrivatePort, Type }: ListedPort) => `${PrivatePort}/${Type}`;
  const others = [...new Set([...exposed, ...(engine.Ports ?? []).map(keyOf)])]
    .filter((key) => !published.some((port) => keyOf(port) === key))
    .map((key) => ({ PrivatePort: Number.parseInt(key, 10), Type: key.split("/")[1] ?? "tcp" }));
  const own = networksOf(engine.Id, networking, isRunning, () => ({}));
  return {
    ...engine,
    Ports: isRunning ? [...published, ...others] : [],
    HostConfig: { ...engine.HostConfig, NetworkMode: container.networkMode || engine.HostConfig.NetworkMode },
    NetworkSettings: { Networks: { ...ofEngine(engine.NetworkSettings?.Networks), ...own } },
  };
}

/** Returns whether a listed container has its networks now. */
export function isUp({ State }: ListedContainer): boolean {
  return State === "running" || State === "paused";
}

/** Leaves out the agent's mounts for name resolution, secrets and configs. Docker has them too, and does not show them. */
export function withoutAgentMounts<T extends Mounted>(of: T, taskId: string): T {
  if (taskId === "") return of;
  const isShown = (source = "") => !source.includes(`/containers/${taskId}/`);
  return {
    ...of,
    ...(of.Mounts && { Mounts: of.Mounts.filter(({ Source }) => isShown(Source)) }),
    ...(of.Binds && { Binds: of.Binds.filter((bind) => isShown(bind)) }),
  };
}

function withBindings(before: Bindings, ports: readonly AttachedPort[], anyAddress: string): Bindings {
  const bindings = { ...before };
  for (const { targetPort, protocol, publishedPort, hostAddress } of ports) {
    const key = `${targetPort}/${protocol}`;
    bindings[key] = [...(bindings[key] ?? []), { HostIp: hostAddress || anyAddress, HostPort: String(publishedPort) }];
  }
  return bindings;
}

/** The engine has `none` for a container whose networks are all the cluster's. */
function ofEngine(networks: Networks | null | undefined): Networks {
  const { none: _, ...others } = networks ?? {};
  return others;
}

/** @param namesOf returns the fields with a container's names on a network, given the aliases that were asked for */
function networksOf(
  containerId: string,
  { container: { networks, attached, known }, bridge }: Networking,
  isRunning: boolean,
  namesOf: (aliases: readonly string[]) => Fields,
): Networks {
  if (bridge) {
    const { networkId, gateway } = bridge;
    const live = isRunning && gateway ? { ...gateway, address6: "", attachmentId: containerId } : undefined;
    return { bridge: { ...endpoint(networkId, live), Gateway: live?.router ?? "" } };
  }
  return Object.fromEntries(
    networks.map(({ target, aliases, addresses, driverAttachmentOpts }) => {
      const named = known.find((one) => one.target === target);
      const found = attached.find(({ network }) =>
        [network?.id, network?.spec?.annotations?.name].includes(named?.id || target),
      );
      // On a worker, only what was asked for is known until a container has started once.
      const name = found?.network?.spec?.annotations?.name ?? named?.name ?? target;
      const settings = endpoint(found?.network?.id ?? named?.id ?? "", isRunning ? found : undefined);
      const links = linksIn(driverAttachmentOpts);
      const asked = { IPAMConfig: configOf(addresses), Links: links.length > 0 ? links : null };
      return [name, { ...settings, ...asked, ...namesOf(aliases) }];
    }),
  );
}

function configOf(addresses: readonly string[]): object | null {
  if (addresses.length === 0) return null;
  const six = addresses.find((one) => one.includes(":"));
  const four = addresses.find((one) => !one.includes(":"));
  return { ...(four !== undefined && { IPv4Address: four }), ...(six !== undefined && { IPv6Address: six }) };
}

/** @param live undefined for a container that does not run */
function endpoint(
  networkId: string,
  live: Pick<AttachedNetwork, "address" | "address6" | "mac" | "attachmentId"> | undefined,
): Fields {
  const [ip = "", length = 0] = live?.address.split("/") ?? [];
  const [ip6 = "", length6 = 0] = live?.address6.split("/") ?? [];
  return {
    IPAMConfig: null,
    Links: null,
    Aliases: null,
    MacAddress: live?.mac ?? "",
    DriverOpts: null,
    GwPriority: 0,
    NetworkID: networkId,
    EndpointID: live ? endpointId(live.attachmentId, networkId) : "",
    // As on Docker's overlays, the default route uses another network.
    Gateway: "",
    IPAddress: ip,
    IPPrefixLen: Number(length),
    IPv6Gateway: "",
    GlobalIPv6Address: ip6,
    GlobalIPv6PrefixLen: Number(length6),
    DNSNames: null,
  };
}
