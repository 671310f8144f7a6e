/** Reads Traefik's own files. */
import { decodeText } from "../../model/text/decode.js";
import type { Pair, Source } from "../../model/traefik/config.js";
import { type Node, StackFileError } from "../compose/node.js";
import { parseYaml } from "../compose/parse-yaml.js";
import { LiteralVariables } from "../compose/variables.js";
import type { KeptVariables } from "./kept-variables.js";
import { withoutMarks, withoutTemplates } from "./templates.js";
import { isToml, tomlAsJson } from "./toml.js";

/**
 * Reads the settings with which Traefik starts, or a file of its file provider.
 * @param env the variables of Traefik's service
 * @param path where Traefik has it, which tells TOML from YAML
 * @returns undefined for another file in YAML, unless that is empty
 * @throws StackFileError
 */
export function fileSource(
  name: string,
  bytes: Uint8Array,
  env: ReadonlyMap<string, string>,
  variables: KeptVariables,
  path = name,
): Source | undefined {
  const decoded = decodeText(bytes);
  const text = "text" in decoded ? decoded.text : "";
  const plain = text.includes("{{") ? Buffer.from(withoutTemplates(text, env, variables, isToml(path))) : bytes;
  const yaml = isToml(path) ? tomlAsJson(name, plain) : plain;
  const root = parseYaml(yaml, { name, directory: "/", variables: new LiteralVariables() }, () => undefined);
  const pairs = withoutMarks(root ? flattened(root, "") : [], variables, isToml(path));
  const startup = pairs.filter(([key]) =>
    /^(?:entrypoints|providers|certificatesresolvers|serverstransport)\./i.test(key),
  );
  const dynamic = pairs.filter(([key]) => /^(?:http|tls|tcp|udp)(?:\.|$)/.test(key));
  const isOther = startup.length + dynamic.length === 0 && pairs.length > 0;
  if (isToml(path) && pairs.some(([key]) => /^(?:frontends|backends|defaultentrypoints)(?:\.|$)/i.test(key)))
    throw new StackFileError(`cannot read ${name}: it has settings of Traefik 1; convert them to Traefik 2 or 3 first`);
  if (isToml(path) && isOther)
    throw new StackFileError(`cannot read ${name}: it has no entry points, providers or routers of Traefik 2 or 3`);
  return isOther ? undefined : { name, isFile: true, pairs: dynamic, startup };
}

/** Writes a tree as Traefik's labels would. */
function flattened(node: Node, key: string): readonly Pair[] {
  if (node.kind === "scalar") return [[key, node.raw ?? ""]];
  if (node.kind === "mapping") {
    const below = [...node.entries].flatMap(([name, child]) => flattened(child, key === "" ? name : `${key}.${name}`));
    return below.length > 0 || key === "" ? below : [[key, "true"]];
  }
  const texts = node.items.flatMap((item) => (item.kind === "scalar" ? [item.raw ?? ""] : []));
  if (texts.length === node.items.length) return [[key, texts.join(",")]];
  return node.items.flatMap((item, at) => flattened(item, `${key}[${at}]`));
}
