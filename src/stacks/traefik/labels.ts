/** Writes the routes of one service as labels. */
import { getOrAdd } from "../../async/get-or-add.js";
import { routeLabel } from "../../model/ingress/http-routes.js";
import { EVERYBODY, HEADER_PREFIX, isHeaderKey, isSettingKey, NONE } from "../../model/ingress/http-settings.js";
import { policyName } from "../../model/traefik/middlewares.js";
import type { Draft } from "./drafts.js";
import type { KeptVariables } from "./kept-variables.js";
import type { Policy } from "./policies.js";

/** Begins the name of a policy that nobody has created, so that its routes are closed. */
export const UNCONVERTED = "unconverted-";

export interface RouteLabel {
  readonly label: string;
  readonly key: string;
  readonly value: string;
}

/** The values that switch off what a named route inherits, where that is not "none". */
const DEFAULTS: Readonly<Record<string, string>> = { protocol: "http", certificate: "acme" };
const OWN_KEYS = ["path", "path-match", "redirect", "redirect-status", "strip-prefix"];
const MAX_CLOSED_REASONS = 3;
/** Leaves room for the reasons why a route is closed, below the limit of a label. */
const MAX_POLICIES = 7;

/** Lists the policies that a route names: those of middlewares that are defined elsewhere, and so may be shared. The others become labels. */
export function sharedPolicies({ policies, owner }: Draft): readonly Policy[] {
  const isShared = ({ settings, members, needsStack }: Policy) =>
    settings.size > 0 && !needsStack && members.some(({ source }) => source !== owner);
  return [...new Set(policies)].filter(isShared).slice(0, MAX_POLICIES);
}

function policyNames(draft: Draft): readonly string[] {
  const unconverted = new Set(draft.closedReasons.map(({ name }) => UNCONVERTED + name));
  const closedReasons = [...unconverted].slice(0, MAX_CLOSED_REASONS);
  return [...sharedPolicies(draft).map(({ name }) => name), ...closedReasons];
}

export function labelsOf(drafts: readonly Draft[], variables: KeptVariables): readonly RouteLabel[] {
  // A named route inherits the policies of the main one, and so would be closed with it.
  const rank = ({ closedReasons, keys, path }: Draft) =>
    16 * Number(keys.has("deny")) +
    8 * Math.sign(closedReasons.length) +
    4 * Number(keys.has("redirect")) +
    2 * Number(keys.has("path-match")) +
    Number(path !== "/");
  const routes = joined(
    joined(
      drafts.toSorted((a, b) => rank(a) - rank(b)),
      "path",
    ),
    "host",
  );
  const [main] = routes;
  const names = new Set<string>();
  return routes.flatMap((route) => {
    const wanted = route.keys.has("deny") ? "denied" : policyName(variables.named(route.router.name));
    let name = route === main ? "" : wanted;
    for (let count = 2; names.has(name); count++) name = `${wanted}-${count}`;
    names.add(name);
    return [...ownKeys(route, route === main ? undefined : main)].map(([key, value]) => ({
      label: routeLabel(name, labelKey(key)),
      key,
      value,
    }));
  });
}

/** Joins the routes that differ only in one key, whose value becomes a list. */
function joined(drafts: readonly Draft[], key: "host" | "path"): readonly Draft[] {
  const groups = new Map<string, Draft[]>();
  for (const draft of drafts) {
    getOrAdd(
      groups,
      JSON.stringify([[...draft.keys].filter(([one]) => one !== key), policyNames(draft)]),
      () => [],
    ).push(draft);
  }
  return [...groups.values()].map((group) => {
    const values = group.map(({ keys }) => keys.get(key)!.replace(/(?<=.)\/$/, keys.has("path-match") ? "/" : ""));
    return { ...group[0]!, keys: new Map(group[0]!.keys).set(key, values.join(",")) };
  });
}

/** Returns the keys that a route needs beside what it gets from the main route and from its policies. */
function ownKeys(route: Draft, main: Draft | undefined): ReadonlyMap<string, string> {
  const { keys } = route;
  const inherited = main ? policyNames(main) : [];
  const policies = policyNames(route).filter((name) => !inherited.includes(name));
  const given = new Map([
    ...[...(main?.keys ?? [])].filter(([key]) => !OWN_KEYS.includes(key)),
    ...sharedPolicies(route).flatMap(({ name, settings }) => (policies.includes(name) ? [...settings] : [])),
  ]).set("path", "/");
  if (keys.has("path-match")) given.delete("path");
  const own = new Map([...keys].filter(([key, value]) => given.get(key) !== value));
  for (const key of given.keys()) {
    if (keys.has(key) || (key === "protocol" && !keys.has("port"))) continue;
    // A header cannot be left to the application again: an empty value would remove it.
    if (key.startsWith(HEADER_PREFIX))
      route.remarks.push(
        "unlike in Traefik, its route also sends the response headers that are set for the service's main route",
      );
    else if (isSettingKey(key) || key in DEFAULTS) own.set(key, key === "allow" ? EVERYBODY : (DEFAULTS[key] ?? NONE));
  }
  return policies.length > 0 ? own.set("policy", policies.join(",")) : own;
}

/** Writes the name of a header as it is usual. */
export function labelKey(key: string): string {
  return isHeaderKey(key) ? key.replace(/(?<=\.|\..*-)[a-z]/g, (letter) => letter.toUpperCase()) : key;
}
