/** Reads Distributed Application Bundles, the JSON files that Docker had for stacks before Compose files: they become such a file. */
import { Field } from "./field.js";
import type { List, Mapping, Node } from "./node.js";

/** The keys of a service in a bundle, and what Compose files call them. */
const KEYS = {
  Image: "image",
  Command: "entrypoint",
  Args: "command",
  Env: "environment",
  WorkingDir: "working_dir",
  User: "user",
  Networks: "networks",
} as const;

export function isBundle({ entries }: Mapping): boolean {
  return entries.has("Services") && !entries.has("services");
}

/** Turns a bundle into a Compose file of the same meaning. */
export function composeOf(bundle: Mapping): Mapping {
  const root = new Field(bundle, "");
  const services = new Map(
    root
      .get("Services")
      ?.entries()
      .map(([name, service]) => [name, serviceOf(service)]),
  );
  const networks = new Set(
    root
      .get("Services")
      ?.entries()
      .flatMap(([, one]) => one.get("Networks")?.texts() ?? []),
  );
  const nothing: Node = { ...bundle, kind: "scalar", raw: undefined, isPlain: true };
  return {
    ...bundle,
    entries: new Map([
      ["services", { ...bundle, entries: services }],
      ["networks", { ...bundle, entries: new Map([...networks].map((name) => [name, nothing])) }],
    ]),
  };
}

function serviceOf(service: Field): Mapping {
  const entries = new Map<string, Node>();
  for (const [key, name] of Object.entries(KEYS)) {
    const value = service.get(key);
    if (value) entries.set(name, value.node);
  }
  const ports = service.get("Ports");
  if (ports) entries.set("ports", { ...(ports.node as List), items: ports.list().map(portOf) });
  const labels = service.get("Labels");
  const { source, offset } = service.node;
  const mapping = (own: ReadonlyMap<string, Node>): Mapping => ({ kind: "mapping", source, offset, entries: own });
  // The labels of a bundle are those of the service, not of its containers.
  if (labels) entries.set("deploy", mapping(new Map([["labels", labels.node]])));
  return mapping(entries);
}

function portOf(port: Field): Node {
  const target = port.get("Port");
  const protocol = port.get("Protocol");
  const entries = new Map<string, Node>();
  if (target) entries.set("target", target.node);
  if (protocol) entries.set("protocol", protocol.node);
  return { kind: "mapping", source: port.node.source, offset: port.node.offset, entries };
}
