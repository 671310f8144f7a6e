import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { IPAMConfig_AddressFamily as Family } from "../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { labelWarnings } from "../../model/labels/label-faults.js";
import { overlaps } from "../../model/network/address.js";
import { sameAddressesWarning } from "../../model/network/lan-networks.js";
import { listNodes } from "../../operations/objects.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { type Cidr, parseAddressIn, parseSubnet } from "../values/address.js";
import { parseLabels } from "../values/pair.js";
import { parseName } from "../values/text.js";
import { createConfiguration } from "./configuration.js";
import { encryptionGap } from "./encryption-gap.js";

const CLUSTER_FLAGS = [
  "--driver",
  "--config-from",
  "--scope",
  "--internal",
  "--attachable",
  "--ingress",
  "--encrypted",
];

/** Implements `tsctl network create NAME`. */
export const createNetwork: Action = async (invocation) => {
  const spec = draftNetwork(invocation.flags, invocation.args);
  if (invocation.flags.configOnly) return createConfiguration(invocation, spec);
  const connection = await invocation.connect();
  const { network } = await connection.call(ControlService.createNetwork, { spec });
  printChanged(invocation, [{ id: network?.id ?? "", name: spec.annotations?.name ?? "" }], "id");
  const encryption = encryptionOf((network?.spec ?? spec).driverConfig?.options);
  const gap = encryption && encryptionGap(encryption, spec.ingress, await listNodes(connection));
  const warnings = [gap, sameAddressesWarning(spec)].flatMap((one) => one || []);
  printWarnings(invocation.terminal, [...warnings, ...labelWarnings("network", spec.annotations?.labels)]);
};

/** Defines `tsctl network create` and its flags. */
export const NETWORK_CREATE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-d, --driver <driver>", "Network driver: overlay, macvlan or ipvlan (default: overlay)")
      .option("--config-only", "Create a configuration for macvlan or ipvlan on this node")
      .option("--config-from <name>", "Take subnets and options from each node's configuration")
      .option("--scope <scope>", "Accepted for compatibility with Docker; the only scope is swarm")
      .option(
        "--subnet <cidr>",
        "Subnet in CIDR format, such as 10.1.0.0/24 or fd00:1::/64 (repeatable; default: automatic)",
        repeated,
      )
      .option("--gateway <address>", "Gateway address, one per --subnet (repeatable)", repeated)
      .option("--ip-range <cidr>", "Allocate task addresses from a sub-range, one per --subnet (repeatable)", repeated)
      .option("--ipv6", "Enable IPv6 in addition to IPv4")
      .option("--internal", "Restrict external access to the network")
      .option("--attachable", "Enable manual container attachment")
      .option("--ingress", "Create the routing-mesh network for published ports")
      .option("--encrypted", "Encrypt traffic between nodes (with IPsec, unless the cluster has another default)")
      .option(
        "-o, --opt <key=value>",
        "Set a driver option, such as encryption=wireguard or encryption=none (repeatable)",
        repeated,
      )
      .option("-l, --label <key=value>", "Set a label (repeatable)", repeated);
  },
  helpText:
    "\nExamples:\n  tsctl network create shop\n  tsctl network create --subnet 10.9.0.0/24 --internal back\n  tsctl network create --encrypted payments",
  run: createNetwork,
};

/** Reads the command line of `network create`. @throws UsageError */
export function draftNetwork(values: Readonly<Record<string, unknown>>, args: readonly string[]): NetworkSpec {
  const flags = new FlagReader(values);
  const name = parseName(args[0] ?? "", "NAME");
  if (args.length > 1) throw new UsageError(`network create takes one name, not ${args.length}`);
  const options = parseLabels(flags.texts("--opt"), "--opt");
  if (flags.isSet("--encrypted")) {
    const { encrypted = "" } = options;
    if (!encryptionOf({ encrypted }))
      throw new UsageError(`--encrypted cannot be combined with --opt encrypted=${encrypted}`);
    options.encrypted = encrypted;
  }
  const scope = flags.value("--scope", nonEmpty) ?? "swarm";
  if (scope !== "swarm")
    throw new UsageError(
      `--scope: ${scope} is not supported; tsctl creates only networks with the scope swarm; for a network on one node, use docker on that node`,
    );
  const source = flags.value("--config-from", nonEmpty);
  if (flags.isSet("--config-only"))
    flags.refuse(
      CLUSTER_FLAGS,
      "this flag cannot be combined with --config-only; set it on the network that uses the configuration",
    );
  const configs = readAddressing(flags);
  const six = configs.find(({ family }) => family === Family.IPV6);
  if (six && !flags.isSet("--ipv6")) throw new UsageError(`--subnet: ${six.subnet} is an IPv6 subnet; add --ipv6`);
  return NetworkSpec.fromPartial({
    annotations: { name, labels: parseLabels(flags.texts("--label"), "--label") },
    driverConfig: { name: flags.value("--driver", nonEmpty) ?? "overlay", options },
    ipv6Enabled: flags.isSet("--ipv6"),
    internal: flags.isSet("--internal"),
    attachable: flags.isSet("--attachable"),
    ingress: flags.isSet("--ingress"),
    configFrom: source === undefined ? undefined : { $case: "network", value: source },
    ipam: configs.length > 0 ? { configs } : undefined,
  });
}

function readAddressing(flags: FlagReader) {
  const subnets = flags.values("--subnet", parseSubnet);
  const gateways = flags.texts("--gateway");
  const ranges = flags.texts("--ip-range");
  for (const [flag, texts] of [
    ["--gateway", gateways],
    ["--ip-range", ranges],
  ] as const) {
    if (texts.length > subnets.length)
      throw new UsageError(`${flag}: specified more often than --subnet; give each ${flag} a --subnet of its own`);
  }
  subnets.forEach((subnet, at) => {
    const other = subnets.slice(0, at).find((earlier) => overlaps(earlier, subnet));
    if (other) throw new UsageError(`--subnet: ${subnet.text} overlaps ${other.text}`);
  });
  return subnets.map((subnet, at) => ({
    family: subnet.family === 6 ? Family.IPV6 : Family.IPV4,
    subnet: subnet.text,
    gateway: gateways[at] === undefined ? "" : parseAddressIn(gateways[at], "--gateway", subnet),
    range: ranges[at] === undefined ? "" : parseRangeIn(ranges[at], subnet),
  }));
}

function parseRangeIn(text: string, subnet: Cidr): string {
  const range = parseSubnet(text, "--ip-range");
  if (range.family !== subnet.family || range.first < subnet.first || range.last > subnet.last) {
    throw new UsageError(`--ip-range: ${range.text} is outside of the subnet ${subnet.text}`);
  }
  return range.text;
}
