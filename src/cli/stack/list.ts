/** Implements `tsctl stack ls`. */

import { stackOf } from "../../model/labels/stack-labels.js";
import type { Matchers } from "../../operations/filters.js";
import { byName, listConfigs, listNetworks, listSecrets, listServices } from "../../operations/objects.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addFilterFlag, addListFlags, printList } from "../render/list.js";
import { readFilters } from "../values/filter.js";

/** A row of `stack ls`, derived from the labels of objects, since the cluster has no object for a stack. */
interface StackRow {
  readonly name: string;
  readonly services: number;
  readonly networks: number;
  readonly secrets: number;
  readonly configs: number;
}

const FILTERS: Matchers<StackRow> = { name: ({ name }, value) => name.startsWith(value) };

const listStacks: Action = async (invocation) => {
  const fits = readFilters(new FlagReader(invocation.flags).texts("--filter"), FILTERS);
  const connection = await invocation.connect();
  const filters = { labels: { [STACK_LABEL]: "" } };
  const [services, networks, secrets, configs] = await Promise.all([
    listServices(connection, filters),
    listNetworks(connection, filters),
    listSecrets(connection, filters),
    listConfigs(connection, filters),
  ]);
  const names = new Set([...services, ...networks, ...secrets, ...configs].flatMap((one) => stackOf(one) || []));
  const rows = [...names].sort(byName).map((name) => ({
    name,
    services: services.filter((one) => stackOf(one) === name).length,
    networks: networks.filter((one) => stackOf(one) === name).length,
    secrets: secrets.filter((one) => stackOf(one) === name).length,
    configs: configs.filter((one) => stackOf(one) === name).length,
  }));
  await printList(invocation, {
    rows: rows.filter(fits),
    id: ({ name }) => name,
    columns: [
      { title: "NAME", value: ({ name }) => name },
      { title: "SERVICES", value: ({ services: own }) => String(own) },
      { title: "NETWORKS", priority: "low", value: ({ networks: own }) => String(own) },
      { title: "SECRETS", priority: "low", value: ({ secrets: own }) => String(own) },
      { title: "CONFIGS", priority: "low", value: ({ configs: own }) => String(own) },
    ],
    // Docker's list has the orchestrator, which is always the same.
    fields: { Orchestrator: () => "Swarm" },
    json: (row) => ({ ...row }),
  });
};

/** Defines `tsctl stack ls` and its flags. */
export const STACK_LS_COMMAND: CommandDefinition = {
  configure: (command) => addFilterFlag(addListFlags(command), "name"),
  run: listStacks,
};
