/** Finds out whether an object of the cluster has exactly the name that was typed. */
import { type Named, STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { Connection } from "../../operations/connection.js";
import {
  listConfigs,
  listNetworks,
  listNodes,
  listSecrets,
  listServices,
  nodeName,
  SELF,
} from "../../operations/objects.js";
import type { NameKind } from "./name-arguments.js";

type Test = (connection: Connection, name: string) => Promise<boolean>;

function among(list: (connection: Connection, filters: { names: string[] }) => Promise<readonly Named[]>): Test {
  return async (connection, name) =>
    (await list(connection, { names: [name] })).some(({ spec }) => spec?.annotations?.name === name);
}

/** The name of a task begins with that of its service. */
const isOfService: Test = (connection, name) => among(listServices)(connection, name.split(".", 1)[0]!);

const TESTS: Readonly<Record<NameKind, Test>> = {
  service: isOfService,
  task: isOfService,
  job: isOfService,
  network: among(listNetworks),
  secret: among(listSecrets),
  config: among(listConfigs),
  volume: async (connection, name) => (await import("../volume/known-name.js")).isKnownVolume(connection, name),
  node: async (connection, name) =>
    name === SELF || (await listNodes(connection, { names: [name] })).some((node) => nodeName(node) === name),
  stack: async (connection, name) => (await listServices(connection, { labels: { [STACK_LABEL]: name } })).length > 0,
  // Any word may be a host name. One with a dot is taken for a task only if it has the form of a task's name.
  host: async () => false,
};

export async function isExactName(connection: Connection, name: string, kinds: readonly NameKind[]): Promise<boolean> {
  const tests = new Set(kinds.map((kind) => TESTS[kind]));
  return (await Promise.all([...tests].map((test) => test(connection, name)))).includes(true);
}
