/** Chooses one route for requests among which Traefik chooses by entry points, priorities and conditions. */
import { getOrAdd } from "../../async/get-or-add.js";
import { ACCESS_KEYS } from "../../model/traefik/middlewares.js";
import type { Draft } from "./drafts.js";

export interface Contender {
  readonly draft: Draft;
  /** False if it may take only some of the requests for the host, or none. */
  readonly isForHost: boolean;
}

export interface Choice {
  /** With the addresses on which it may answer. */
  readonly route: Draft;
  /** Those to which Traefik may give some of the requests. */
  readonly winners: readonly Draft[];
  /** The winners for which the route does not stand. */
  readonly losers: readonly Draft[];
  /** Those that may refuse a request that the route would admit, so that it must be closed. */
  readonly guards: readonly Draft[];
}

const TARGET_KEYS = ["port", "upstream", "redirect", "deny"];

/** @param contenders for the same paths and the same scheme */
export function chooseRoute(host: string, contenders: readonly Contender[]): Choice | undefined {
  const byListener = new Map<string, Contender[]>();
  for (const one of contenders) getOrAdd(byListener, one.draft.listener.id, () => []).push(one);
  const entries = [...byListener.values()].flatMap((rivals) => {
    const certain = rivals.filter(({ draft, isForHost }) => isForHost && !draft.condition);
    const winners = rivals.filter(({ draft }) => certain.every((other) => mayOutrank(draft, other.draft)));
    return winners.map(({ draft, isForHost }) => ({
      draft,
      isEligible: draft.host === host || (isForHost && draft.condition !== "other"),
      guards: winners.map((one) => one.draft).filter((one) => mayOutrank(one, draft) && isGuardOf(one, draft)),
    }));
  });
  const sound = entries.filter(
    ({ draft, isEligible, guards }) => isEligible && guards.length + draft.closedReasons.length === 0,
  );
  const choices = entries
    .filter(({ isEligible }) => isEligible)
    .map(({ draft, guards }) => {
      const alike = sound
        .map((one) => one.draft)
        .filter((one) => isWithin(one, draft, TARGET_KEYS) && one.owner === draft.owner);
      const listeners = [draft, ...alike.filter((one) => isAsStrict(draft, one))].map(({ listener }) => listener);
      const isNeedless = draft.condition && alike.some((one) => !one.condition && isTwin(draft, one));
      const rank = [
        Number(guards.length + draft.closedReasons.length === 0),
        Number(!draft.keys.has("deny") && !isNeedless),
        new Set(listeners.map(({ id }) => id)).size,
        Number(draft.condition !== "other"),
        draft.path.length + Number(draft.isExact),
        Number(!draft.condition),
        ACCESS_KEYS.filter((key) => draft.keys.has(key)).length,
      ];
      return { draft, guards, listeners, rank };
    });
  const [best] = choices.sort((a, b) => b.rank.map((value, at) => value - a.rank[at]!).find(Boolean) ?? 0);
  if (!best) return undefined;
  const { draft, guards, listeners } = best;
  const addresses = [...new Set(listeners.flatMap((one) => one.addresses ?? ""))].sort();
  const keys = addresses.includes("") ? draft.keys : new Map(draft.keys).set("listen", addresses.join(","));
  const isServed = (one: Draft) => isTwin(one, draft) && listeners.some(({ id }) => id === one.listener.id);
  const winners = entries.map((one) => one.draft);
  const isLost = (one: Draft) => one !== draft && one.host !== "" && !one.keys.has("deny") && !isServed(one);
  return { route: { ...draft, keys }, winners, losers: winners.filter(isLost), guards };
}

/** Traefik's choice between equal priorities is not defined. */
function mayOutrank({ priority: a }: Draft, { priority: b }: Draft): boolean {
  return a.variables === b.variables ? a.least >= b.least : a.most >= b.least;
}

/** The addresses of ClientIP only choose a router. They refuse nobody. */
function isGuardOf(other: Draft, route: Draft): boolean {
  const keys = new Map([...other.keys].filter(([key]) => key !== "allow" || !other.isForClients));
  return !isAsStrict(route, { ...other, keys });
}

/** Returns whether a route does with the requests of a router what that did. */
function isTwin(other: Draft, route: Draft): boolean {
  const isOwn = (key: string) =>
    key === "host" || key === "path" || (key === "allow" && other.isForClients && !route.keys.has(key));
  const keys = [...other.keys.keys(), ...route.keys.keys()].filter((key) => !isOwn(key));
  return (
    other.owner === route.owner &&
    keys.every((key) => other.keys.get(key) === route.keys.get(key)) &&
    isAsStrict(route, { ...other, keys: new Map() })
  );
}

export function restricts({ keys, closedReasons }: Draft): boolean {
  return [...ACCESS_KEYS, "deny"].some((key) => keys.has(key)) || closedReasons.length > 0;
}

/** Returns whether the second has each of these keys that the first has, with the same value. */
function isWithin(a: Draft, b: Draft, keys: readonly string[]): boolean {
  return keys.every((key) => !a.keys.has(key) || a.keys.get(key) === b.keys.get(key));
}

/** Returns whether a route keeps out all whom a router keeps out. */
export function isAsStrict(route: Draft, other: Draft): boolean {
  const isShared = (text: string) => route.closedReasons.some((one) => one.text === text);
  return (
    route.keys.has("deny") ||
    (isWithin(other, route, [...ACCESS_KEYS, "deny"]) &&
      other.closedReasons.every(({ restricts, text }) => !restricts || isShared(text)))
  );
}
