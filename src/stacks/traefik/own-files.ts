/** Reads Traefik's own files, and says what in its settings no label can replace. */
import { decodeText } from "../../model/text/decode.js";
import { listOf, type Pair, readBoolean, type Source } from "../../model/traefik/config.js";
import type { Node } from "../compose/node.js";
import { parseYaml } from "../compose/parse-yaml.js";
import { LiteralVariables } from "../compose/variables.js";
import type { KeptVariables } from "./kept-variables.js";
import { withoutMarks, withoutTemplates } from "./templates.js";

/**
 * Reads the settings with which Traefik starts, or a file of its file provider.
 * @param env the variables of Traefik's service
 * @returns undefined for another file, unless that is empty
 * @throws StackFileError
 */
export function fileSource(
  name: string,
  bytes: Uint8Array,
  env: ReadonlyMap<string, string>,
  variables: KeptVariables,
): Source | undefined {
  const decoded = decodeText(bytes);
  const text = "text" in decoded ? decoded.text : "";
  const yaml = text.includes("{{") ? Buffer.from(withoutTemplates(text, env, variables)) : bytes;
  const root = parseYaml(yaml, { name, directory: "/", variables: new LiteralVariables() }, () => undefined);
  const pairs = withoutMarks(root ? flattened(root, "") : [], variables);
  const startup = pairs.filter(([key]) =>
    /^(?:entrypoints|providers|certificatesresolvers|serverstransport)\./i.test(key),
  );
  const dynamic = pairs.filter(([key]) => /^(?:http|tls|tcp|udp)(?:\.|$)/.test(key));
  const isOther = startup.length + dynamic.length === 0 && pairs.length > 0;
  return isOther ? undefined : { name, isFile: true, pairs: dynamic, startup };
}

/** Writes a tree as Traefik's labels would. */
function flattened(node: Node, key: string): readonly Pair[] {
  if (node.kind === "scalar") return [[key, node.raw ?? ""]];
  if (node.kind === "mapping") {
    const below = [...node.entries].flatMap(([name, child]) => flattened(child, key === "" ? name : `${key}.${name}`));
    return below.length > 0 ? below : [[key, "true"]];
  }
  const texts = node.items.flatMap((item) => (item.kind === "scalar" ? [item.raw ?? ""] : []));
  if (texts.length === node.items.length) return [[key, texts.join(",")]];
  return node.items.flatMap((item, at) => flattened(item, `${key}[${at}]`));
}

/** Names the settings of entry points for a load balancer or a CDN in front. */
export function frontNotes(startup: readonly Pair[]): readonly { kind: "missing" | "remark"; text: string }[] {
  const valuesOf = (pattern: RegExp) => startup.flatMap(([key, value]) => (pattern.test(key) ? listOf(value) : []));
  const trusted = (option: string) => ({
    addresses: [...new Set(valuesOf(new RegExp(`^entrypoints\\.[^.]+\\.${option}\\.trustedips`, "i")))],
    isAll: valuesOf(new RegExp(`^entrypoints\\.[^.]+\\.${option}\\.insecure$`, "i")).some(readBoolean),
  });
  const command = (addresses: readonly string[]) =>
    `tsctl ingress enable ${(addresses.length > 0 ? addresses : ["ADDRESS"]).map((one) => `--trusted-proxy ${one}`).join(" ")}`;
  const headers = trusted("forwardedheaders");
  const protocol = trusted("proxyprotocol");
  const notes: { kind: "missing" | "remark"; text: string }[] = [];
  if (headers.isAll || headers.addresses.length > 0) {
    const option = `forwardedHeaders.${headers.isAll ? "insecure" : "trustedIPs"}`;
    const effect = "unlike in Traefik, address lists then check the client that these proxies name";
    notes.push({ kind: "remark", text: `for Traefik's ${option}, run "${command(headers.addresses)}"; ${effect}` });
  }
  if (protocol.isAll || protocol.addresses.length > 0) {
    const advice = `let the load balancer in front send X-Forwarded-For instead, and run "${command(protocol.addresses)}"`;
    notes.push({
      kind: "missing",
      text: `Traefik accepts the PROXY protocol, but the HTTPS proxy does not: ${advice}`,
    });
  }
  return notes;
}
