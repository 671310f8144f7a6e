/** Turns the bridge networks of a Compose project into overlays. */
import type { NetworkSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { IPAMConfig_AddressFamily as Family } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { isLanNetwork } from "../../../model/network/lan-networks.js";
import { MTU_OPTION } from "../../../model/network/mtu-settings.js";
import { isEveryAddress } from "../../../model/ports/host-address.js";
import type { Field } from "../field.js";
import type { ComposeWarnings } from "../warnings.js";

const OF_BRIDGES = /^com\.docker\.network\.(?:bridge\.|host_ipv|container_iface_prefix)/;

export function asOverlay(spec: NetworkSpec, key: string, network: Field, notes: ComposeWarnings): NetworkSpec {
  const driver = network.textOf("driver");
  if (driver === "overlay" || isLanNetwork(spec)) return spec;
  if (!["", "default", "bridge"].includes(driver)) {
    notes.refuse(network.get("driver")!.wrong("is not available; use bridge, overlay, macvlan or ipvlan"));
  }
  const options: Record<string, string> = {};
  for (const [name, { value = "", field }] of network.get("driver_opts")?.pairs() ?? []) {
    const edit = editOfRestriction(name, value);
    if (edit)
      notes.refuse(field.error(`a cluster's network cannot enforce this option; remove the option, and ${edit}`));
    // The MTU of a bridge leaves no room for the tunnel, and nodes find the right one themselves.
    else if (OF_BRIDGES.test(name) || name === MTU_OPTION) notes.ignore(name, key);
    else options[name] = value;
  }
  const configs = spec.ipam?.configs.filter(({ family }) => spec.ipv6Enabled || family !== Family.IPV6) ?? [];
  return { ...spec, driverConfig: { name: "overlay", options }, ipam: spec.ipam && { ...spec.ipam, configs } };
}

/** Returns what to write instead of an option that cannot be left out without opening access. */
function editOfRestriction(name: string, value: string): string | undefined {
  const isOff = /^(?:false|f|0)$/i.test(value);
  switch (name.replace(OF_BRIDGES, "")) {
    case "enable_icc":
      return isOff ? "give each service its own network" : undefined;
    case "enable_ip_masquerade":
      return isOff ? 'write "internal: true"' : undefined;
    case "host_binding_ipv4":
      return isEveryAddress(value) ? undefined : `write the address before each port, as in ${value}:8080:80`;
    default:
      return undefined;
  }
}
