/**
 * Adds networks and published ports to the engine's JSON of containers that are attached to networks of the cluster. The engine itself knows them as
 * containers without a network. This module is pure.
 */
import type { AttachedContainer, AttachedNetwork } from "../../../api/generated/tswarm/v1/attachment.js";

type Fields = Readonly<Record<string, unknown>>;

const ANY_ADDRESS = "0.0.0.0";

/** Returns the inspection of a container with its networks and ports in it. */
export function containerToJson(engine: Fields, container: AttachedContainer): Fields {
  const { HostConfig: host, NetworkSettings: settings, Config: config } = engine as Readonly<Record<string, Fields>>;
  const isAttached = container.attached.length > 0;
  const exposed = Object.keys((config?.ExposedPorts as Fields | null) ?? {});
  const bindings: Record<string, object[] | null> = Object.fromEntries(exposed.map((port) => [port, null]));
  for (const { targetPort, protocol, publishedPort, hostAddress } of container.ports) {
    const key = `${targetPort}/${protocol}`;
    bindings[key] = [...(bindings[key] ?? []), { HostIp: hostAddress || ANY_ADDRESS, HostPort: String(publishedPort) }];
  }
  return {
    ...engine,
    HostConfig: { ...host, NetworkMode: container.networkMode, Runtime: "runc" },
    NetworkSettings: {
      ...settings,
      Ports: isAttached ? bindings : {},
      Networks: networksOf(container),
    },
  };
}

/** Returns an entry of the list of containers with its networks and ports in it. */
export function summaryToJson(engine: Fields, container: AttachedContainer): Fields {
  const ports = container.ports.map((port) => ({
    IP: port.hostAddress || ANY_ADDRESS,
    PrivatePort: port.targetPort,
    PublicPort: port.publishedPort,
    Type: port.protocol,
  }));
  return {
    ...engine,
    Ports: container.attached.length > 0 ? ports : [],
    HostConfig: { ...(engine.HostConfig as Fields), NetworkMode: container.networkMode },
    NetworkSettings: { Networks: networksOf(container) },
  };
}

/** Returns a network's containers on this node, as its inspection shows them. */
export function containersOn(networkId: string, containers: readonly AttachedContainer[]): Fields {
  return Object.fromEntries(
    containers.flatMap(({ containerId, name, attached }) =>
      attached
        .filter(({ network }) => network?.id === networkId)
        .map(({ attachmentId, mac, address, address6 }) => [
          containerId,
          { Name: name, EndpointID: attachmentId, MacAddress: mac, IPv4Address: address, IPv6Address: address6 },
        ]),
    ),
  );
}

function networksOf({ containerId, name, networks, attached }: AttachedContainer): Fields {
  const shortId = containerId.slice(0, 12);
  const configOf = (addresses: readonly string[]) => {
    const six = addresses.find((one) => one.includes(":"));
    const four = addresses.find((one) => !one.includes(":"));
    return addresses.length === 0
      ? null
      : { ...(four !== undefined && { IPv4Address: four }), ...(six !== undefined && { IPv6Address: six }) };
  };
  // While a container does not run, only what was asked for is known.
  if (attached.length === 0) {
    const nothing = { address: "", address6: "", mac: "", attachmentId: "", aliases: [], network: undefined };
    return Object.fromEntries(
      networks.map(({ target, aliases, addresses }) => [
        target,
        endpoint(nothing, configOf(addresses), aliases, [name, shortId, ...aliases]),
      ]),
    );
  }
  return Object.fromEntries(
    attached.map((one) => {
      const networkName = one.network?.spec?.annotations?.name ?? "";
      const requested = networks.find(({ target }) => target === networkName || target === one.network?.id);
      const names = [...new Set([name, ...one.aliases, shortId])];
      return [networkName, endpoint(one, configOf(requested?.addresses ?? []), requested?.aliases ?? [], names)];
    }),
  );
}

function endpoint(
  { network, address, address6, mac, attachmentId }: AttachedNetwork,
  config: object | null,
  aliases: readonly string[],
  names: readonly string[],
): object {
  const [ip = "", length = 0] = address.split("/");
  const [ip6 = "", length6 = 0] = address6.split("/");
  return {
    IPAMConfig: config,
    Links: null,
    Aliases: aliases.length > 0 ? aliases : null,
    MacAddress: mac,
    DriverOpts: null,
    NetworkID: network?.id ?? "",
    EndpointID: attachmentId,
    // As on Docker's overlays, the default route uses another network.
    Gateway: "",
    IPAddress: ip,
    IPPrefixLen: Number(length),
    IPv6Gateway: "",
    GlobalIPv6Address: ip6,
    GlobalIPv6PrefixLen: Number(length6),
    DNSNames: names,
  };
}
