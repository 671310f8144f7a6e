/** Finds the name that an object of a project has in the cluster, from its name in the project's files. */
import { attempt } from "../../async/attempt.js";
import { inVersionOrder, type Named, STACK_LABEL, VERSION_LABEL } from "../../model/labels/stack-labels.js";
import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listConfigs, listNetworks, listNodes, listSecrets, listServices, nodeName } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { Field } from "../../stacks/compose/field.js";
import { externalName, StackNames } from "../../stacks/compose/names.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { ComposeWarnings } from "../../stacks/compose/warnings.js";
import { UsageError } from "../failure.js";
import type { NameKind } from "./name-arguments.js";
import type { ComposeProject } from "./project.js";

interface Search {
  readonly connection: Connection;
  readonly project: ComposeProject;
  readonly names: StackNames;
  /** Selects the objects of the project's stack. */
  readonly inStack: { readonly labels: Record<string, string> };
  readonly kinds: readonly NameKind[];
}

type Finder = (search: Search, short: string) => Promise<string | undefined>;

/** @returns undefined if the project has no such object */
export async function nameInProject(
  connection: Connection,
  project: ComposeProject,
  short: string,
  kinds: readonly NameKind[],
): Promise<string | undefined> {
  const names = new StackNames(project.name, "compose");
  const search = { connection, project, names, inStack: { labels: { [STACK_LABEL]: project.name } }, kinds };
  for (const find of new Set(kinds.flatMap((kind) => FINDERS[kind] ?? []))) {
    const found = await find(search, short);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** A project is named after its folder, so an unrelated stack may have the same name. @throws UsageError */
export async function checkOwnStack(connection: Connection, stack: string): Promise<void> {
  if (meaningConflict(stack, true, await listServices(connection, { labels: { [STACK_LABEL]: stack } })))
    throw new UsageError(
      `the stack ${stack} was not made by "tsctl up", so it may be unrelated to the Compose project in this folder; to act on that stack anyway, add its name, ${stack}, to the command`,
    );
}

const findService: Finder = async (search, argument) => {
  const { connection, names, inStack } = search;
  const deployed = (await listServices(connection, inStack)).map(nameOf);
  const full = (short: string) => names.fit(names.of(short));
  // A name in the file may have dots of its own, as in wazuh.manager.1.
  for (let end = argument.length; end > 0; end = argument.lastIndexOf(".", end - 1)) {
    const [service, rest] = [full(argument.slice(0, end)), argument.slice(end)];
    if (deployed.includes(service)) return (await mayFollowService(search, rest)) ? service + rest : undefined;
  }
  // The name of a service that is not deployed must not be taken for the beginning of another one's id.
  const [short = ""] = argument.split(".", 1);
  const rest = argument.slice(short.length);
  const isWritten = inFiles(search, "services", short, () => true);
  return isWritten && (await mayFollowService(search, rest)) ? full(short) + rest : undefined;
};

/** Where a host name is possible, `web.2` and `web.host1` are tasks of web, and `web.example.com` is not. */
async function mayFollowService({ connection, kinds }: Search, rest: string): Promise<boolean> {
  if (!kinds.includes("host") || /^(\.\d+|\.[0-9a-z]{25}){0,2}$/.test(rest)) return true;
  return (await listNodes(connection)).some((node) => `.${nodeName(node)}` === rest);
}

const findVolume: Finder = async (search, short) => {
  const { connection, names, inStack } = search;
  const written = writtenName(search, "volumes", short, (name) => name);
  if (written !== undefined) return written;
  // The files do not list the volumes of replicas, nor those that stand for the project's folders.
  const [{ uses }, services] = await Promise.all([listPins(connection), listServices(connection, inStack)]);
  return uses.find(({ volume, serviceId }) => volume === names.of(short) && services.some(({ id }) => id === serviceId))
    ?.volume;
};

const findNetwork: Finder = async (search, short) => {
  const { connection, names, inStack } = search;
  const written = writtenName(search, "networks", short, (name) => names.fit(name));
  return (
    written ?? (await listNetworks(connection, inStack)).map(nameOf).find((name) => name === names.fit(names.of(short)))
  );
};

/** A secret or a config whose content has changed has several versions, of which the newest is meant. */
function payloadFinder(section: "secrets" | "configs"): Finder {
  return async (search, short) => {
    const { connection, names, inStack } = search;
    const written = writtenName(search, section, short, (name) => name);
    const wanted = written ?? names.of(short);
    const all = await (section === "secrets" ? listSecrets(connection, inStack) : listConfigs(connection, inStack));
    const versions = all.filter((one) =>
      [wanted, names.fit(wanted)].includes(one.spec?.annotations?.labels[VERSION_LABEL] ?? nameOf(one)),
    );
    return versions.length > 0 ? nameOf(inVersionOrder(versions).at(-1)!) : written;
  };
}

const FINDERS: Readonly<Partial<Record<NameKind, Finder>>> = {
  service: findService,
  task: findService,
  job: findService,
  volume: findVolume,
  network: findNetwork,
  secret: payloadFinder("secrets"),
  config: payloadFinder("configs"),
};

/** Returns the name that the files give to an object. @param valid changes a name that the cluster would refuse */
function writtenName(
  search: Search,
  section: string,
  key: string,
  valid: (name: string) => string,
): string | undefined {
  const read = (field: Field) => externalName(field, key) ?? valid(field.get("name")?.text() || search.names.of(key));
  return inFiles(search, section, key, read);
}

/** Reads an entry of the files. @returns undefined without the entry, and if the files have a mistake */
function inFiles<T>({ project }: Search, section: string, key: string, read: (field: Field) => T): T | undefined {
  return attempt(() => {
    const field = readStackFiles(project, new ComposeWarnings()).root.get(section)?.child(key);
    return field && read(field);
  }, ClientError);
}

function nameOf({ spec }: Named): string {
  return spec?.annotations?.name ?? "";
}
