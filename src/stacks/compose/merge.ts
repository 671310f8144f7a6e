/** Merges a Compose file over an earlier one, by the rules of the Compose specification. */

import { getOrAdd } from "../../async/get-or-add.js";
import { compareBytes } from "../../model/text/format.js";
import { Field, filled } from "./field.js";
import { entryOf, type List, type Mapping, type Node, scalarAt } from "./node.js";
import { LiteralVariables } from "./variables.js";

/**
 * How a value is merged. Without a rule, objects are merged by key and lists joined, and everything else is replaced.
 * - `replace` keeps only the later one, even if it is null.
 * - `pairs` merges KEY=VALUE by key, and `names` names by name, whether they are written as a list or as an object.
 * - `append` joins lists, of which one value alone is also one.
 * - The others are for one key each.
 */
type Rule = "replace" | "pairs" | "names" | "append" | "dependencies" | "hosts" | "logging" | "subnets" | Rules;
interface Rules {
  readonly [key: string]: Rule;
}

const ANY = "*";

const BUILD: Rules = { args: "pairs", labels: "pairs", additional_contexts: "pairs", extra_hosts: "hosts" };
const SERVICE: Rules = {
  build: BUILD,
  command: "replace",
  entrypoint: "replace",
  environment: "pairs",
  labels: "pairs",
  annotations: "pairs",
  sysctls: "pairs",
  networks: "names",
  depends_on: "dependencies",
  extra_hosts: "hosts",
  env_file: "append",
  label_file: "append",
  dns: "append",
  dns_search: "append",
  dns_opt: "append",
  tmpfs: "append",
  ulimits: { [ANY]: "replace" },
  healthcheck: { test: "replace" },
  logging: "logging",
  deploy: { labels: "pairs" },
};
const OBJECT: Rules = { labels: "pairs" };

const ROOT: Rules = {
  services: { [ANY]: SERVICE },
  jobs: { [ANY]: SERVICE },
  networks: { [ANY]: { ...OBJECT, ipam: { config: "subnets" } } },
  volumes: { [ANY]: OBJECT },
  secrets: { [ANY]: OBJECT },
  configs: { [ANY]: OBJECT },
};

/** Merges two files. */
export function mergeFiles(earlier: Mapping, later: Mapping): Mapping {
  const merged = mergeMappings(earlier, later, ROOT);
  const [before, after, services] = [earlier, later, merged].map(({ entries }) => entries.get("services"));
  if (before?.kind !== "mapping" || after?.kind !== "mapping" || services?.kind !== "mapping") return merged;
  const inBoth = [...after.entries.keys()].filter((name) => before.entries.has(name));
  const entries = new Map(services.entries);
  for (const name of inBoth) entries.set(name, withSortedMounts(entries.get(name)!));
  return { ...merged, entries: new Map(merged.entries).set("services", { ...services, entries }) };
}

/** The items keep the order of the files, which decides among the mounts of one target once its variables are known. */
function withSortedMounts(service: Node): Node {
  const volumes = service.kind === "mapping" ? service.entries.get("volumes") : undefined;
  if (service.kind !== "mapping" || volumes?.kind !== "list") return service;
  return { ...service, entries: new Map(service.entries).set("volumes", { ...volumes, isSorted: true }) };
}

/** Sorts the mounts of a merged service by their targets, as Docker does: in another order, its tasks would restart for nothing. */
export function inMountOrder<T extends { readonly field: Field }>(volumes: Node, mounts: readonly T[]): readonly T[] {
  if (volumes.kind !== "list" || !volumes.isSorted) return mounts;
  return mounts.toSorted((a, b) => compareBytes(mountTarget(a.field.node), mountTarget(b.field.node)));
}

/** Returns the target of a mount as it is written. */
export function mountTarget(mount: Node): string {
  const target = mount.kind === "mapping" ? mount.entries.get("target") : mount;
  if (target?.kind !== "scalar") return "";
  const text = target.raw ?? "";
  return mount.kind === "mapping" ? text : (text.split(":")[1] ?? text);
}

/** Merges a service over the one that it extends. */
export function mergeServices(base: Mapping, service: Mapping): Mapping {
  // The tags of the base are not meant for the files before this one.
  return mergeMappings(withoutTags(base), service, SERVICE);
}

/** Merges a file over the objects that it includes. Its own come first. */
export function mergeIncluded(included: Mapping, own: Mapping): Mapping {
  const entries = new Map(own.entries);
  for (const [section, rules] of Object.entries(ROOT)) {
    const [others, mine] = [included.entries.get(section), own.entries.get(section)];
    if (others?.kind !== "mapping") continue;
    if (mine?.kind !== "mapping") {
      entries.set(section, others);
      continue;
    }
    const objects = new Map(mine.entries);
    for (const [name, other] of others.entries) {
      const node = objects.get(name);
      // A file that is included twice describes the same objects twice.
      if (node?.directive === "reset" || isSame(other, node)) continue;
      // As for Compose, `!override` on a whole object replaces only that of earlier files.
      const merged = node ? mergeNodes(other, node, (rules as Rules)[ANY]) : other;
      objects.set(name, node?.directive ? { ...merged, directive: node.directive } : merged);
    }
    entries.set(section, { ...mine, entries: objects });
  }
  return { ...own, entries };
}

/**
 * Removes what has `!reset`, and the tag `!override`, once they have been applied. Returns the node itself if it has
 * neither.
 */
export function withoutTags<T extends Node>(root: T): T {
  // Aliases may repeat a node millions of times.
  const known = new Map<Node, Node>();
  const strip = (node: Node): Node =>
    node.kind === "scalar" && !node.directive ? node : getOrAdd(known, node, () => copy(node));
  const copy = (node: Node): Node => {
    const { directive, ...rest } = node;
    const plain = directive ? rest : node;
    if (node.kind === "scalar") return plain;
    if (node.kind === "list") {
      const items = itemsOf(node).map(strip);
      return node.items.every((item, at) => item === items[at]) ? plain : { ...(plain as List), items };
    }
    const kept = [...node.entries].filter(([, value]) => value.directive !== "reset");
    const entries = new Map(kept.map(([key, value]) => [key, strip(value)]));
    const isKept = [...node.entries].every(([key, value]) => value === entries.get(key));
    return isKept ? plain : { ...(plain as Mapping), entries };
  };
  return strip(root) as T;
}

function mergeMappings(earlier: Mapping, later: Mapping, rules: Rules): Mapping {
  const entries = new Map(earlier.entries);
  for (const [key, node] of later.entries) {
    const before = entries.get(key);
    const isNew = before === undefined || before.directive === "reset" || node.directive !== undefined;
    const rule = Object.hasOwn(rules, key) ? rules[key] : rules[ANY];
    entries.set(key, isNew ? node : mergeNodes(before, node, rule));
  }
  return { ...later, entries };
}

function mergeNodes(earlier: Node, later: Node, rule: Rule | undefined): Node {
  if (rule === "replace" || isNull(earlier)) return later;
  // A key without a value leaves the earlier value as it is.
  if (isNull(later)) return earlier;
  const byKeys = (rules: Rules, separator?: string) =>
    mergeMappings(byKey(earlier, separator), byKey(later, separator), rules);
  if (rule === "pairs") return byKeys({ [ANY]: "replace" }, "=");
  if (rule === "names") return byKeys({});
  if (rule === "dependencies") return mergeDependencies(byKey(earlier), byKey(later));
  if (rule === "logging") return mergeLogging(earlier, later);
  if (rule === "hosts" && (earlier.kind !== "list" || later.kind !== "list")) {
    return mergeHosts(earlier, later);
  }
  if (rule === "subnets" && earlier.kind === "list" && later.kind === "list") {
    return mergeSubnets(earlier, later);
  }
  if (rule === BUILD && earlier.kind !== later.kind) {
    return mergeMappings(asBuild(earlier), asBuild(later), BUILD);
  }
  if (earlier.kind === "mapping" && later.kind === "mapping") {
    return mergeMappings(earlier, later, typeof rule === "object" ? rule : {});
  }
  const isJoined = rule === "append" || (earlier.kind === "list" && later.kind === "list");
  return isJoined ? { ...later, kind: "list", items: [earlier, later].flatMap(itemsOf) } : later;
}

/** Writes `build: PATH` in its long form. */
function asBuild(node: Node): Mapping {
  if (node.kind === "mapping") return node;
  return { kind: "mapping", source: node.source, offset: node.offset, entries: new Map([["context", node]]) };
}

function itemsOf(node: Node): readonly Node[] {
  if (node.kind !== "list") return [node];
  return node.items.filter((item) => !(item.directive === "reset" && hasMeaning(item)));
}

/** Turns a list into an object. @param separator the text between a key and its value; without it, the entries are names */
function byKey(node: Node, separator?: string): Mapping {
  if (node.kind === "mapping") return node;
  const entries = new Map<string, Node>();
  for (const item of itemsOf(node)) {
    const text = new Field(item, "").text();
    const at = separator === undefined ? -1 : text.indexOf(separator);
    // The variables of the whole entry are filled in, since the key may have some.
    const source = { ...item.source, variables: new LiteralVariables(item.source.variables) };
    const raw = at < 0 ? undefined : text.slice(at + 1);
    entries.set(at < 0 ? text : text.slice(0, at), scalarAt({ source, offset: item.offset }, raw));
  }
  return { kind: "mapping", source: node.source, offset: node.offset, entries };
}

/** A name alone stands for the defaults, so it replaces an earlier condition. */
function mergeDependencies(earlier: Mapping, later: Mapping): Mapping {
  const entries = new Map(later.entries);
  for (const [name, how] of later.entries) {
    if (!isNull(how) || earlier.entries.get(name)?.kind !== "mapping" || !hasMeaning(how)) continue;
    const defaults = { condition: scalarAt(how, "service_started"), required: scalarAt(how, "true") };
    entries.set(name, { ...how, kind: "mapping", entries: new Map(Object.entries(defaults)) });
  }
  return mergeMappings(earlier, { ...later, entries }, {});
}

/** Compose fills in `required` for the file that a service extends, so there its absence replaces an earlier value. */
export function withRequiredDependencies(service: Mapping): Mapping {
  const dependencies = service.entries.get("depends_on");
  if (dependencies?.kind !== "mapping") return service;
  const entries = new Map(dependencies.entries);
  for (const [name, how] of dependencies.entries) {
    if (how.kind !== "mapping" || how.entries.has("required")) continue;
    entries.set(name, { ...how, entries: new Map(how.entries).set("required", scalarAt(how, "true")) });
  }
  return { ...service, entries: new Map(service.entries).set("depends_on", { ...dependencies, entries }) };
}

/** A host keeps its earlier addresses, whether they are written as a list or as an object. */
function mergeHosts(earlier: Node, later: Node): List {
  const linesOf = (node: Node): readonly Node[] => {
    if (node.kind !== "mapping") return itemsOf(node);
    return new Field(node, "extra_hosts").entries().flatMap(([host, addresses]) =>
      addresses.list("orOne").map((one) => {
        const raw = one.node.kind === "scalar" ? one.node.raw : undefined;
        return scalarAt(one.node, `${host.replaceAll("$", "$$$$")}=${raw ?? one.text()}`);
      }),
    );
  };
  const partsOf = (line: Node) => (filled(line) ?? "").split(/[:=](.*)/, 2);
  const isTagged = (host = "") => later.kind === "mapping" && later.entries.get(host)?.directive !== undefined;
  const kept = linesOf(earlier).filter((line) => !isTagged(partsOf(line)[0]));
  const known = new Set(kept.map((line) => partsOf(line).join()));
  const added = linesOf(later).filter((line) => !known.has(partsOf(line).join()));
  return { kind: "list", source: later.source, offset: later.offset, items: [...kept, ...added] };
}

/** The later subnets replace the earlier ones, and each keeps the settings that it had there. */
function mergeSubnets(earlier: List, later: List): List {
  if (!hasMeaning(later)) return { ...later, items: [...earlier.items, ...later.items] };
  const subnetOf = (node: Node) => filled(entryOf(node, "subnet"));
  const items = later.items.map((item) => {
    const before = earlier.items.find((one) => subnetOf(one) === subnetOf(item));
    return before ? mergeNodes(before, item, undefined) : item;
  });
  return { ...later, items };
}

/** Options are dropped only if both name a driver, and the two differ. */
function mergeLogging(earlier: Node, later: Node): Node {
  const [before, after] = [earlier, later].map((one) => entryOf(one, "driver"));
  const written = (node: Node | undefined) =>
    node?.kind === "scalar" && node.directive !== "reset" ? node.raw : undefined;
  const areNamed = written(before) !== undefined && written(after) !== undefined && !after?.directive;
  if (areNamed && written(after) !== written(before) && filled(after) !== filled(before)) return later;
  // For Docker, an option without a value is an empty one.
  return mergeNodes(earlier, later, hasMeaning(later) ? {} : { options: { [ANY]: "replace" } });
}

/** Whether both are the same place of one file, with the same values of their variables. */
function isSame(a: Node, b: Node | undefined): boolean {
  if (a === b) return true;
  if (a.offset !== b?.offset || a.source.name !== b.source.name || a.source.directory !== b.source.directory)
    return false;
  if (a.kind === "scalar") return filled(a) === filled(b);
  const [ofA, ofB] = [a, b].map((one) => (one.kind === "mapping" ? [...one.entries.values()] : itemsOf(one)));
  return ofA!.length === ofB!.length && ofA!.every((one, at) => isSame(one, ofB![at]));
}

function isNull(node: Node): boolean {
  return node.kind === "scalar" && node.raw === undefined;
}

/** Whether the node is read as Compose does, and not as `docker stack deploy` does. */
function hasMeaning(node: Node): boolean {
  return node.source.variables.meaning !== undefined;
}
