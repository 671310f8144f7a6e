/** Decides which services Traefik reads, by their label traefik.enable and by the constraints of its provider. */
import { type Pair, readBoolean, type Source } from "../../model/traefik/config.js";
import { satisfies } from "../../model/traefik/rule.js";
import type { KeptVariables } from "./kept-variables.js";

export interface Admission {
  /** Why Traefik ignores its labels. */
  readonly skippedBy?: "enable" | "constraints";
  /** Why its routes stay closed. */
  readonly faults: readonly string[];
}

const MAY_BE_PRIVATE =
  "converting the router could make a private route public; its Traefik may be reachable only on a private network, but tswarm's HTTPS proxy serves a route on every node that runs the proxy";

export function admissionsOf(sources: readonly Source[], variables: KeptVariables): ReadonlyMap<Source, Admission> {
  const settings = ({ startup }: Source, pattern: RegExp) =>
    startup.flatMap(([key, value]) => (pattern.test(key) ? variables.decided(value, true) : []));
  const isOptIn = sources.some((one) => settings(one, /\.exposedbydefault$/i).some((value) => !readBoolean(value)));
  const instances = sources.filter((one) => settings(one, /^providers\.(?:docker|swarm)(?:\.|$)/i).length > 0);
  const [constraints = "", ...others] = new Set(
    instances.flatMap((one) => {
      const own = settings(one, /\.constraints$/i);
      return own.length > 0 ? own : "";
    }),
  );
  const running = instances.flatMap((one) => {
    const has = (pattern: RegExp) => settings(one, pattern).some((value) => readBoolean(value) !== false);
    // Version 2 has one provider for both.
    if (has(/^providers\.docker\.swarmmode$/i)) return ["swarm"];
    return ["swarm", "docker"].filter(
      (name) => settings(one, new RegExp(`^providers\\.${name}(?:\\.|$)`, "i")).length > 0,
    );
  });
  const admit = ({ isFile, pairs, labels = {}, providers = [] }: Source): Admission => {
    // Of several instances, one often serves only a private network.
    const faults = others.length > 0 || pairs.some(isForPrivateTraefik) ? [MAY_BE_PRIVATE] : [];
    if (isFile) return { faults };
    const enable = pairs.find(([key]) => key.toLowerCase() === "enable")?.[1] ?? String(!isOptIn);
    if (readBoolean(enable) === false) return { skippedBy: "enable", faults };
    if (!readBoolean(enable)) faults.push(`traefik.enable is ${enable}`);
    const unread = running.length > 0 ? providers.find((name) => !running.includes(name)) : undefined;
    if (unread && providers.length === 1)
      faults.push(
        `Traefik has no provider ${unread}, and so does not read the labels of ${unread === "swarm" ? "services" : "containers"}`,
      );
    if (constraints === "" || others.length > 0) return { faults };
    const named = Object.entries(labels).filter(([key]) => constraints.includes(key));
    const values = named.map(([key, value]) => [key, variables.decided(value, true)] as const);
    const fits = satisfies(Object.fromEntries(values), constraints);
    if (fits === false) return { skippedBy: "constraints", faults };
    return { faults: fits ? faults : [...faults, "Traefik's constraints cannot be read"] };
  };
  return new Map(sources.map((source) => [source, admit(source)]));
}

/** Recognizes a label such as traefik.constraint-label=internal. */
function isForPrivateTraefik([key, value]: Pair): boolean {
  return !/^(?:http|tcp|udp|tls|docker|swarm)\./i.test(key) && /internal|private/i.test(key + value);
}
