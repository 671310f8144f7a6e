/** Merges a Compose file over an earlier one, by the rules of the Compose specification. */

import { attempt } from "../../async/attempt.js";
import { compareBytes } from "../../model/text/format.js";
import { Field } from "./field.js";
import { type List, type Mapping, type Node, StackFileError } from "./node.js";
import { LiteralVariables } from "./variables.js";

/**
 * How a value is merged: `replace` keeps only the later one; `pairs` merges KEY=VALUE by key, and `names` names by name, whether they are written as
 * a list or as an object; `append` joins lists, of which one value alone is also one; `driver` merges only what is for the same driver. Without a
 * rule, objects are merged by key and lists joined, and everything else is replaced.
 */
type Rule = "replace" | "pairs" | "names" | "append" | "driver" | Rules;
interface Rules {
  readonly [key: string]: Rule;
}

const ANY = "*";

const BUILD: Rules = { args: "pairs", labels: "pairs", additional_contexts: "pairs" };
const SERVICE: Rules = {
  build: BUILD,
  command: "replace",
  entrypoint: "replace",
  environment: "pairs",
  labels: "pairs",
  annotations: "pairs",
  sysctls: "pairs",
  networks: "names",
  depends_on: "names",
  env_file: "append",
  label_file: "append",
  dns: "append",
  dns_search: "append",
  dns_opt: "append",
  tmpfs: "append",
  ulimits: { [ANY]: "replace" },
  healthcheck: { test: "replace" },
  logging: "driver",
  deploy: { labels: "pairs" },
};
const OBJECT: Rules = { labels: "pairs" };

const ROOT: Rules = {
  services: { [ANY]: SERVICE },
  networks: { [ANY]: OBJECT },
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
  return mergeMappings(base, service, SERVICE);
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
  if (rule === "replace") return later;
  // A key without a value says nothing about an object that was described before.
  if (later.kind === "scalar" && later.raw === undefined && earlier.kind !== "scalar") return earlier;
  if (rule === BUILD && earlier.kind !== later.kind) return mergeMappings(asBuild(earlier), asBuild(later), BUILD);
  if (rule === "pairs") return mergeMappings(byKey(earlier, "="), byKey(later, "="), {});
  if (rule === "names") return mergeMappings(byKey(earlier), byKey(later), { [ANY]: {} });
  if (rule === "driver") return mergeLogging(earlier, later);
  if (earlier.kind === "mapping" && later.kind === "mapping") {
    return mergeMappings(earlier, later, typeof rule === "object" ? rule : {});
  }
  const isJoined = rule === "append" || (earlier.kind === "list" && later.kind === "list");
  return isJoined ? { ...later, kind: "list", items: [...itemsOf(earlier), ...itemsOf(later)] } : later;
}

/** Writes `build: PATH` in its long form. */
function asBuild(node: Node): Mapping {
  if (node.kind === "mapping") return node;
  return { kind: "mapping", source: node.source, offset: node.offset, entries: new Map([["context", node]]) };
}

function itemsOf(node: Node): readonly Node[] {
  return node.kind === "list" ? node.items : [node];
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
    entries.set(at < 0 ? text : text.slice(0, at), {
      kind: "scalar",
      source,
      offset: item.offset,
      raw,
      isPlain: false,
    });
  }
  const { source, offset } = node as List;
  return { kind: "mapping", source, offset, entries };
}

function mergeLogging(earlier: Node, later: Node): Node {
  const [before, after] = [earlier, later].map((one) =>
    one.kind === "mapping" ? one.entries.get("driver") : undefined,
  );
  const written = (node: Node | undefined) => (node?.kind === "scalar" ? node.raw : undefined);
  const filled = (node: Node | undefined) => node && attempt(() => new Field(node, "").text(), StackFileError);
  const looksOther = written(after) !== undefined && written(after) !== written(before);
  if (looksOther && filled(after) !== filled(before)) return later;
  const merged = mergeNodes(earlier, later, {});
  const isCorrected = looksOther || (earlier.kind === "mapping" && earlier.isCorrected);
  return isCorrected && merged.kind === "mapping" ? { ...merged, isCorrected } : merged;
}
