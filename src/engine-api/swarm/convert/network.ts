import type { Network } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { NetworkSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { Driver, IPAMConfig, IPAMOptions } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { NetworkAddressUse_Subnet as SubnetUse } from "../../../api/generated/tswarm/v1/address_use.js";
import { withoutDnsMark } from "../../../model/network/internal-dns.js";
import { networkDriver } from "../../../model/network/node-local-networks.js";
import { isOldIngress } from "../../../model/network/old-ingress.js";
import { ApiError } from "../../route.js";
import { asObject, listOf, objectCodec, pathOf, valueAt } from "./codec.js";
import { driver } from "./mount.js";
import { metaToJson, withAnnotations } from "./object-meta.js";
import { bool, text, textMap, timeText } from "./values.js";

const ipamConfig = objectCodec<IPAMConfig>(() => IPAMConfig.fromPartial({}), {
  Subnet: ["subnet", text],
  IPRange: ["range", text],
  Gateway: ["gateway", text],
  AuxiliaryAddresses: ["reserved", textMap],
});

/** The codec of an IPAM configuration in a task's network attachment, where the API uses other field names. */
const attachedIpamConfig = objectCodec<IPAMConfig>(() => IPAMConfig.fromPartial({}), {
  Subnet: ["subnet", text],
  Range: ["range", text],
  Gateway: ["gateway", text],
});

const attachedIpam = objectCodec<IPAMOptions>(() => IPAMOptions.fromPartial({}), {
  Driver: ["driver", driver],
  Configs: ["configs", listOf(attachedIpamConfig)],
});

interface AttachedSpec extends NetworkSpec {
  readonly scope: string;
}

const attachedSpec = withAnnotations(
  objectCodec<AttachedSpec>(() => ({ ...NetworkSpec.fromPartial({}), scope: "swarm" }), {
    DriverConfiguration: ["driverConfig", driver],
    IPv6Enabled: ["ipv6Enabled", bool],
    Internal: ["internal", bool],
    Attachable: ["attachable", bool],
    Ingress: ["ingress", bool],
    IPAMOptions: ["ipam", attachedIpam],
    Scope: ["scope", text],
  }),
);

/** Returns a network as `/networks` has it. */
export function networkToJson(network: Network, version: number): object {
  const { spec = NetworkSpec.fromPartial({}), ipam, driverState } = network;
  return {
    Name: spec.annotations?.name ?? "",
    Id: network.id,
    Created: timeText(network.meta?.createdAt),
    Scope: "swarm",
    Driver: networkDriver(network),
    ...(version >= 48 ? { EnableIPv4: true } : {}),
    EnableIPv6: spec.ipv6Enabled,
    IPAM: {
      Driver: ipam?.driver?.name || "default",
      // What the user has asked for: the allocator keeps notes of its own among the options of the result.
      Options: optionsOf(spec.ipam?.driver),
      Config: (ipam?.configs ?? []).map((config) => ipamConfig.encode(config, version)),
    },
    Internal: spec.internal,
    Attachable: spec.attachable,
    Ingress: spec.ingress,
    ConfigFrom: { Network: spec.configFrom?.value ?? "" },
    ConfigOnly: false,
    ...(version < 52 ? { Containers: null } : {}),
    Options: driverState?.options ?? spec.driverConfig?.options ?? {},
    Labels: withoutDnsMark(spec).annotations?.labels ?? {},
  };
}

function optionsOf(driver: Driver | undefined): object | null {
  return driver && Object.keys(driver.options).length > 0 ? driver.options : null;
}

/** Returns a network as the tasks that are attached to it show it. */
export function attachedNetworkToJson(network: Network, version: number): object {
  const { spec = NetworkSpec.fromPartial({}), ipam, driverState } = network;
  return {
    ...metaToJson(network),
    Spec: attachedSpec.encode({ ...withoutDnsMark(spec), scope: "swarm" }, version),
    DriverState: driverState ? driver.encode(driverState, version) : {},
    ...(ipam ? { IPAMOptions: attachedIpam.encode({ ...ipam, driver: spec.ipam?.driver }, version) } : {}),
  };
}

interface CreatedNetwork extends Omit<NetworkSpec, "driverConfig" | "ipam" | "configFrom"> {
  readonly driver: string;
  readonly options: { [key: string]: string };
}

const created = objectCodec<CreatedNetwork>(() => ({ ...NetworkSpec.fromPartial({}), driver: "", options: {} }), {
  Driver: ["driver", text],
  Options: ["options", textMap],
  EnableIPv6: ["ipv6Enabled", bool],
  Internal: ["internal", bool],
  Attachable: ["attachable", bool],
  Ingress: ["ingress", bool],
});

interface CreatedIpam extends Driver {
  readonly configs: readonly IPAMConfig[];
}

const createdIpam = objectCodec<CreatedIpam>(() => ({ ...Driver.fromPartial({}), configs: [] }), {
  Driver: ["name", text],
  Options: ["options", textMap],
  Config: ["configs", listOf(ipamConfig)],
});

const annotated = withAnnotations(created);

/** Reads the body of a request that creates a network. @throws ApiError */
export function networkFromJson(json: unknown, version: number): NetworkSpec {
  const object = asObject(json, "");
  const { driver: name, options, ...spec } = annotated.decode(json, version, "");
  if (!spec.annotations?.name) throw new ApiError(400, "network name cannot be empty");
  if (version >= 48 && valueAt(object, "EnableIPv4") === false) {
    throw new ApiError(400, "IPv4 cannot be disabled in a Swarm scoped network");
  }
  const ingress = spec.ingress || isOldIngress(spec);
  if (ingress && name !== "overlay") {
    throw new ApiError(403, "the ingress network needs the driver overlay; add --driver overlay");
  }
  const ipam = valueAt(object, "IPAM");
  const configFrom = valueAt(object, "ConfigFrom");
  const source = configFrom === undefined ? undefined : valueAt(asObject(configFrom, "ConfigFrom"), "Network");
  return {
    ...spec,
    ingress,
    driverConfig: { name: name || "overlay", options },
    ipam: ipam === undefined ? undefined : ipamOf(createdIpam.decode(ipam, version, "IPAM")),
    configFrom:
      source === undefined || source === ""
        ? undefined
        : { $case: "network", value: text.decode(source, version, pathOf("ConfigFrom", "Network")) },
  };
}

function ipamOf({ name, options, configs }: CreatedIpam): IPAMOptions {
  return { driver: { name: name || "default", options }, configs };
}

/** The API version from which the inspection of a network has its `Status`. */
export const NETWORK_STATUS_VERSION = 52;

/** Docker counts the addresses that a subnet reserves among those in use. */
export function networkStatusToJson(subnets: readonly SubnetUse[]): object {
  const entries = subnets.map(({ subnet, used, limit, reserved }) => [
    subnet,
    { IPsInUse: used + reserved, DynamicIPsAvailable: Math.max(0, limit - used) },
  ]);
  return entries.length > 0 ? { Status: { IPAM: { Subnets: Object.fromEntries(entries) } } } : {};
}
