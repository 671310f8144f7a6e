/**
 * macvlan and ipvlan networks, which give a task an interface in its node's LAN. The cluster stores only their specification. The engine of each node
 * makes the network and hands out its addresses, usually from a configuration (`--config-only`) that the specification names. The module is pure.
 */
import type { Network, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";

export const LAN_DRIVERS: readonly string[] = ["macvlan", "ipvlan"];
/** The type of the plugins by which a node lists the configurations that its engine has. */
export const CONFIG_PLUGIN = "NetworkConfig";

export function isLanNetwork(spec: NetworkSpec | undefined): boolean {
  return LAN_DRIVERS.includes(spec?.driverConfig?.name ?? "");
}

export function lanNetworksOf({ networks }: Pick<Task, "networks">): readonly Network[] {
  return networks.flatMap(({ network }) => (network && isLanNetwork(network.spec) ? [network] : []));
}

/** Whether the specification itself has what is otherwise in the nodes' configurations. */
export function hasOwnSettings({ driverConfig, ipam, ipv6Enabled }: NetworkSpec): boolean {
  return Object.keys(driverConfig?.options ?? {}).length > 0 || (ipam?.configs.length ?? 0) > 0 || ipv6Enabled;
}

/** Returns the warning for a network whose addresses are the same on all nodes. */
export function sameAddressesWarning(spec: NetworkSpec): string | undefined {
  if (!isLanNetwork(spec) || spec.configFrom || !spec.ipam?.configs.length) return undefined;
  return `network ${spec.annotations?.name}: every node hands out the same addresses, so tasks on different nodes may get the same IP address; keep the network's tasks on one node, or use --config-from`;
}

/** Returns the name of a node's own instance of a network in its engine. */
export function lanInstanceName(name: string, id: string): string {
  return `tswarm-${name}-${id}`;
}

/** Returns the body of the Engine API's `POST /networks/create` for a node's own instance of a network. */
export function engineNetworkBody(spec: NetworkSpec, name: string): object {
  const { driverConfig, configFrom, ipam, ipv6Enabled, internal } = spec;
  const common = { Name: name, CheckDuplicate: true, Driver: driverConfig?.name, Internal: internal };
  if (configFrom) return { ...common, ConfigFrom: { Network: configFrom.value } };
  const configs = (ipam?.configs ?? []).map(({ subnet, range, gateway, reserved }) => ({
    Subnet: subnet,
    IPRange: range,
    Gateway: gateway,
    AuxiliaryAddresses: reserved,
  }));
  return {
    ...common,
    Options: driverConfig?.options,
    EnableIPv6: ipv6Enabled,
    IPAM: { Driver: "default", Config: configs },
  };
}
