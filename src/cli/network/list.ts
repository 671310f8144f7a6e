import { networkDriver } from "../../model/network/node-local-networks.js";
import { NETWORK_FILTERS } from "../../operations/filters.js";
import { byName, listNetworks, networkName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addListFlags, printList, shortId } from "../render/list.js";
import { readFilters } from "../values/filter.js";
import { networkEncryption, networkSubnets, networkTraits, networkVnis } from "./columns.js";
import { addNetworkFilterFlag, NETWORK_FIELDS } from "./docker-fields.js";

/** Implements `tsctl network ls`. */
export const listNetworksCommand: Action = async (invocation) => {
  const fits = readFilters(new FlagReader(invocation.flags).texts("--filter"), NETWORK_FILTERS);
  const connection = await invocation.connect();
  const networks = (await listNetworks(connection)).filter(fits).sort((a, b) => byName(networkName(a), networkName(b)));
  await printList(invocation, {
    rows: networks,
    id: ({ id }) => id,
    columns: [
      { title: "ID", priority: "low", value: ({ id }) => shortId(invocation, id) },
      { title: "NAME", value: networkName },
      { title: "DRIVER", priority: "medium", value: networkDriver },
      { title: "SUBNET", holds: "list", value: (network) => networkSubnets(network).join(", ") },
      { title: "OPTIONS", holds: "list", value: (network) => networkTraits(network).join(", ") },
    ],
    fields: NETWORK_FIELDS,
    json: (network) => ({
      id: network.id,
      name: networkName(network),
      driver: networkDriver(network),
      subnets: networkSubnets(network),
      vnis: networkVnis(network),
      ingress: network.spec?.ingress ?? false,
      internal: network.spec?.internal ?? false,
      attachable: network.spec?.attachable ?? false,
      encryption: networkEncryption(network) ?? "none",
      labels: network.spec?.annotations?.labels ?? {},
    }),
  });
};

/** Defines `tsctl network ls` and its flags. */
export const NETWORK_LS_COMMAND: CommandDefinition = {
  configure: (command) => addNetworkFilterFlag(addListFlags(command)),
  run: listNetworksCommand,
};
