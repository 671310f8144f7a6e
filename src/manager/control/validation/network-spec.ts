/** This module checks what a network may ask for. */

import type { Network } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  IPAMConfig_AddressFamily as AddressFamily,
  type IPAMConfig,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionOf, encryptionProblem } from "../../../model/encryption/network-encryption.js";
import { labelsAt } from "../../../model/labels/label-faults.js";
import {
  contains,
  formatIp,
  formatRange,
  type IpFamily,
  type IpRange,
  includes,
  overlaps,
  parseAddress,
  parseRange,
  rangeAround,
} from "../../../model/network/address.js";
import { hasOwnSettings, isLanNetwork } from "../../../model/network/lan-networks.js";
import { leastMtuOfIpv6, MTU_OPTION } from "../../../model/network/network-mtu.js";
import { PREDEFINED_LABEL } from "../../../model/network/node-local-networks.js";
import { failedPrecondition, invalidArgument, permissionDenied, unimplemented } from "../../../rpc/status-error.js";
import { AllocationError } from "../../allocator/allocation-error.js";
import { readVni } from "../../allocator/network-record.js";
import { orInvalid } from "../../calls/refusals.js";
import { checkName } from "./name.js";
import { checkLabels } from "./service-labels.js";

/** The MTU ranges from the datagram size that every IPv4 host must accept to the largest IPv4 packet (RFC 791). */
const MIN_MTU = 576;
const MAX_MTU = 65_535;
/**
 * The allowed prefix lengths of subnets, from the largest subnet to the smallest. The smallest has four addresses, which leaves room for a gateway and a
 * host.
 */
const PREFIX_LENGTHS = { 4: [8, 30], 6: [32, 126] } as const;

/**
 * Validates a network specification.
 * @param exists whether Docker has created the network already, so that a harmless label or option may stay
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what this version cannot build
 */
export function checkNetworkSpec(spec: NetworkSpec, exists = false): void {
  checkName(spec.annotations);
  const labels = labelsAt("network", spec.annotations?.labels);
  checkLabels(labels, [], undefined, exists ? labels : []);
  if (spec.annotations?.labels[PREDEFINED_LABEL] !== undefined) {
    throw permissionDenied(
      `label ${PREDEFINED_LABEL} is for internally created predefined networks and cannot be applied by users`,
    );
  }
  const driver = spec.driverConfig?.name || "overlay";
  if (isLanNetwork(spec)) checkLanNetwork(spec);
  else if (driver !== "overlay")
    throw unimplemented(`network driver "${driver}" is not available: use overlay, macvlan or ipvlan`);
  else if (spec.configFrom) throw unimplemented("config-from needs the driver macvlan or ipvlan");
  // Docker goes by the presence of this option, whatever its value is.
  if (!exists && spec.driverConfig?.options.dsr !== undefined) {
    throw invalidArgument("the driver option dsr (direct server return) is not supported; remove the option");
  }
  if (spec.ingress && spec.attachable) throw invalidArgument("ingress network cannot be attachable");
  if (spec.ingress && spec.internal) throw invalidArgument("ingress network cannot be internal");
  const ipamDriver = spec.ipam?.driver?.name || "default";
  if (ipamDriver !== "default")
    throw unimplemented(`IPAM driver "${ipamDriver}" is not available: only default is supported`);
  if (spec.ingress && spec.ipv6Enabled) {
    throw unimplemented(
      "an ingress network cannot have IPv6; create the network without IPv6, since published ports serve IPv6 clients anyway",
    );
  }
  checkOptions(spec.driverConfig?.options ?? {}, spec.ipv6Enabled);
  const configs = spec.ipam?.configs ?? [];
  const counts = { 4: 0, 6: 0 };
  for (const config of configs) counts[checkIpam(config)]++;
  if (counts[6] > 0 && !spec.ipv6Enabled)
    throw invalidArgument("ipam configuration: an IPv6 subnet needs IPv6 enabled");
  for (const family of [4, 6] as const) {
    if (counts[family] < 2) continue;
    throw unimplemented(`tswarm supports only one IPv${family} subnet per network, not ${counts[family]}`);
  }
}

/**
 * Checks a new network against the subnets and the ingress network that exist.
 * @throws StatusError (INVALID_ARGUMENT) that names the other network; FAILED_PRECONDITION for a second ingress network
 */
export function checkNetworkConflicts(spec: NetworkSpec, all: readonly Network[]): void {
  const ingress = spec.ingress ? all.find((network) => network.spec?.ingress) : undefined;
  if (ingress) throw failedPrecondition(`ingress network (${ingress.spec?.annotations?.name}) is already present`);
  for (const subnet of subnetsOf(spec.ipam?.configs)) {
    for (const other of all) {
      const theirs = [...subnetsOf(other.ipam?.configs), ...subnetsOf(other.spec?.ipam?.configs)];
      const taken = theirs.find((range) => overlaps(range, subnet));
      if (!taken) continue;
      throw invalidArgument(
        `subnet ${formatRange(subnet)} overlaps ${formatRange(taken)} of network ${other.spec?.annotations?.name}`,
      );
    }
  }
}

function checkLanNetwork(spec: NetworkSpec): void {
  const { name, options = {} } = spec.driverConfig ?? {};
  if (spec.ingress) throw invalidArgument(`the ingress network needs the driver overlay, not ${name}`);
  if (encryptionOf(options)) throw invalidArgument(`a ${name} network cannot be encrypted`);
  if (spec.configFrom && hasOwnSettings(spec)) {
    throw invalidArgument(
      `a network with --config-from cannot have its own subnets, options or IPv6 setting; these come from the configuration ${spec.configFrom.value}; ` +
        "leave them out, or leave out --config-from",
    );
  }
}

function checkOptions(options: Readonly<Record<string, string>>, ipv6Enabled: boolean): void {
  const encryption = encryptionProblem(options);
  if (encryption !== undefined) throw invalidArgument(encryption);
  const mtu = options[MTU_OPTION];
  if (mtu !== undefined && !(/^\d+$/.test(mtu) && Number(mtu) >= MIN_MTU && Number(mtu) <= MAX_MTU)) {
    throw invalidArgument(`${MTU_OPTION}: "${mtu}" must be between ${MIN_MTU} and ${MAX_MTU}`);
  }
  const least = leastMtuOfIpv6(encryptionOf(options));
  if (mtu !== undefined && ipv6Enabled && Number(mtu) < least) {
    throw invalidArgument(`${MTU_OPTION}: ${mtu} is too small for IPv6, which needs ${least} on an overlay`);
  }
  orInvalid(AllocationError, () => readVni(options));
}

/**
 * Validates one IPAM configuration.
 * @returns the family of the requested subnet
 */
function checkIpam(config: IPAMConfig): IpFamily {
  const asksForIpv6 = config.family === AddressFamily.IPV6;
  if (config.subnet === "") {
    if (config.range || config.gateway) throw invalidArgument("ipam configuration: a range or gateway needs a subnet");
    return asksForIpv6 ? 6 : 4;
  }
  const subnet = readSubnet(config.subnet);
  if (asksForIpv6 && subnet.family === 4) {
    throw invalidArgument(`ipam configuration: subnet ${config.subnet} is not an IPv6 subnet`);
  }
  if (config.range) {
    const range = parseRange(config.range);
    if (!range) throw invalidArgument(`ipam configuration: invalid range ${config.range}`);
    if (!includes(subnet, range)) {
      throw invalidArgument(`ipam configuration: subnet ${config.subnet} does not contain range ${config.range}`);
    }
  }
  for (const [what, text] of [["gateway", config.gateway], ...Object.entries(config.reserved)] as const) {
    if (text === "") continue;
    const address = parseAddress(text);
    if (!address) throw invalidArgument(`ipam configuration: invalid ${what} ${text}`);
    if (!contains(subnet, address)) {
      throw invalidArgument(`ipam configuration: subnet ${config.subnet} does not contain ${what} ${text}`);
    }
    if (address.value === subnet.first || address.value === subnet.last) {
      throw invalidArgument(
        `ipam configuration: ${what} ${text} is the first or last address of ${config.subnet}, which is reserved; choose another address in the subnet`,
      );
    }
  }
  return subnet.family;
}

function readSubnet(text: string): IpRange {
  const range = parseRange(text);
  if (!range) {
    const meant = rangeAround(text);
    const hint = meant ? `: host bits are set, use ${formatRange(meant)}` : "";
    throw invalidArgument(`ipam configuration: invalid subnet ${text}${hint}`);
  }
  const [largest, smallest] = PREFIX_LENGTHS[range.family];
  if (range.length < largest || range.length > smallest) {
    throw invalidArgument(`ipam configuration: subnet ${text} must be between /${largest} and /${smallest}`);
  }
  const unusable = UNUSABLE.find((other) => overlaps(parseRange(other)!, range));
  if (unusable) {
    const first = formatIp(range.family, range.first);
    throw invalidArgument(
      `ipam configuration: subnet ${text} cannot be used: ${first} is in ${unusable}, which is a reserved range; choose another subnet`,
    );
  }
  return range;
}

/**
 * These ranges are this network, loopback, link-local, multicast and reserved addresses, and for IPv6 also the addresses that stand for IPv4 ones.
 */
const UNUSABLE: readonly string[] = [
  "0.0.0.0/8",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/4",
  "240.0.0.0/4",
  "::/8",
  "fe80::/10",
  "ff00::/8",
];

function subnetsOf(configs: readonly IPAMConfig[] | undefined): readonly IpRange[] {
  return (configs ?? []).flatMap(({ subnet }) => parseRange(subnet) ?? []);
}
