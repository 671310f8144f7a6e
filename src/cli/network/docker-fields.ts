/** Defines the fields and filters of network lists, as docker has them. */
import type { Command } from "commander";
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { networkName } from "../../client/objects.js";
import { predefinedNetwork } from "../../model/node-local-networks.js";
import { repeated } from "../command-maker.js";
import type { Fields } from "../render/list.js";
import { timestampText } from "../render/time-ago.js";
import { hasLabel, isWord, type Matchers } from "../values/filter.js";
import { joinLabels } from "../values/pair.js";
import { networkDriver } from "./columns.js";

const labelsOf = ({ spec }: Network) => spec?.annotations?.labels ?? {};
const isIpv6 = ({ spec }: Network) => spec?.ipv6Enabled ?? false;
const scopeOf = (network: Network) => (predefinedNetwork(network) ? "local" : "swarm");

export const NETWORK_FIELDS: Fields<Network> = {
  Scope: scopeOf,
  IPv4: () => "true",
  IPv6: (network) => String(isIpv6(network)),
  Internal: ({ spec }) => String(spec?.internal ?? false),
  CreatedAt: ({ meta }) => timestampText(meta?.createdAt),
  Labels: (network) => joinLabels(labelsOf(network)),
};

/** Adds --filter to a command that lists networks. */
export function addNetworkFilterFlag(command: Command): Command {
  return command.option(
    "-f, --filter <key=value>",
    "Filter output by id, name, driver, scope or label (repeatable)",
    repeated,
  );
}

export const NETWORK_FILTERS: Matchers<Network> = {
  id: ({ id }, value) => id.startsWith(value),
  name: (network, value) => networkName(network).includes(value),
  driver: (network, value) => networkDriver(network) === value,
  scope: (network, value) => isWord("scope", ["swarm", "local"], scopeOf(network), value),
  label: (network, value) => hasLabel(labelsOf(network), value),
};
