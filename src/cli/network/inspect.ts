import { Network } from "../../api/generated-json/docker/swarmkit/v1/objects.js";
import { addressUseText } from "../../model/network/address-use.js";
import { networkDriver } from "../../model/network/node-local-networks.js";
import { readSubnetUse, type SubnetUse, useByFamily } from "../../operations/address-use.js";
import { findNetwork, networkName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { networkShape } from "../docker-json.js";
import { inspectEach } from "../inspect.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { renderSections, type Section } from "../render/sections.js";
import { timestampText } from "../render/time-ago.js";
import { labelLines } from "../render/words.js";
import { networkEncryption, networkSubnets, networkTraits, networkVnis } from "./columns.js";

interface Inspected {
  readonly network: Network;
  readonly subnets: readonly SubnetUse[];
}

/** Implements `tsctl network inspect NETWORK…`. */
export const inspectNetworks: Action = async (invocation) => {
  const connection = await invocation.connect();
  return inspectEach<Inspected>(invocation, {
    async find(argument) {
      const network = await findNetwork(connection, argument);
      return { network, subnets: await readSubnetUse(connection, network.id) };
    },
    shape: ({ network, subnets }) => networkShape(network, subnets),
    toJson,
    describe: async (inspected) => describe(inspected),
  });
};

/** Defines `tsctl network inspect` and its flags. */
export const NETWORK_INSPECT_COMMAND: CommandDefinition = { configure: withTemplates, run: inspectNetworks };

function toJson({ network, subnets }: Inspected): object {
  const addresses = useByFamily(subnets).map(({ family, used, limit }) => ({ family: `ipv${family}`, used, limit }));
  return { ...(Network.toJSON(network) as object), ...(addresses.length > 0 && { addresses }) };
}

function describe({ network, subnets }: Inspected): string {
  const configs = network.ipam?.configs ?? network.spec?.ipam?.configs ?? [];
  const listed = (key: "gateway" | "range") => configs.flatMap((config) => config[key] || []).join(", ");
  const sections: Section[] = [
    ["ID", network.id],
    ["Name", networkName(network)],
    ["Driver", networkDriver(network)],
    ["Created", timestampText(network.meta?.createdAt)],
    ["VNI", networkVnis(network).join(", ")],
    ["Subnet", networkSubnets(network).join(", ")],
    ["Gateway", listed("gateway")],
    ["Range", listed("range")],
    ["In use", useByFamily(subnets).map(addressUseText).join(", ")],
    ["Options", networkTraits(network).join(", ")],
    ["Encryption", encryptionText(network)],
    ["Labels", labelLines(network.spec?.annotations?.labels)],
    ["Driver options", labelLines(network.spec?.driverConfig?.options)],
    ["Driver state", labelLines(network.driverState?.options)],
  ];
  return renderSections(sections);
}

/** Says what of the network's traffic is encrypted, and how; "" for a network in the clear. */
function encryptionText(network: Network): string {
  switch (networkEncryption(network)) {
    case "ipsec":
      return "traffic between nodes, with IPsec (ESP with AES-GCM)";
    case "wireguard":
      return "traffic between nodes, with WireGuard";
    case undefined:
      return "";
  }
}
