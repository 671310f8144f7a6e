/** Reads how a Compose file runs Traefik itself. */
import { attempt } from "../../async/attempt.js";
import { parseShortPorts } from "../../model/ports/ports.js";
import { isTraefikImage, type Pair, type Source, STATIC_FILE } from "../../model/traefik/config.js";
import type { Field } from "../compose/field.js";
import type { KeptVariables } from "./kept-variables.js";

/** @returns undefined for another service */
export function proxyOf(service: Field, startup: readonly Pair[], variables: KeptVariables): Source["proxy"] {
  if (startup.length === 0 && !isTraefikImage(variables.filled(service.textOf("image")))) return undefined;
  const items = (key: string) => service.get(key)?.list("orOne") ?? [];
  const files = ["volumes", "configs"].flatMap(items).map((one) => (one.isMapping ? one.textOf("target") : one.text()));
  const readsFile = [...files, ...(service.get("command")?.words() ?? [])].some((text) => STATIC_FILE.test(text));
  const networks = service.get("networks");
  const names = networks?.isMapping ? [...networks.keys()] : (networks?.texts() ?? []);
  if (service.textOf("network_mode") === "host" || names.includes("host")) return { readsFile, ports: "host" };
  // A port that cannot be read, as with a variable that has no value, counts as not published.
  const ports = items("ports").flatMap(
    (port) => attempt(() => parseShortPorts(variables.decided(shortForm(port), true), port)) ?? [],
  );
  return { readsFile, ports: items("ports").length > 0 ? ports : undefined };
}

function shortForm(port: Field): string {
  if (!port.isMapping) return port.text().trim();
  const address = port.textOf("host_ip").replace(/^[^[]*:.*/, "[$&]");
  return `${address && `${address}:`}${port.textOf("published") || "0"}:${port.textOf("target")}/${port.textOf("protocol") || "tcp"}`;
}
