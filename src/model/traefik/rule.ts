/** Reads the rule of a router of Traefik, such as Host(`example.com`) && PathPrefix(`/api`). This module is pure. */
import { attempt } from "../../async/attempt.js";

/** One way in which a request can satisfy a rule. */
export interface Match {
  /** Undefined where the rule names none that a route can have. */
  readonly host?: string;
  /** The prefix as the rule writes it. */
  readonly path?: string;
  readonly clients?: readonly string[];
  /** The conditions that no route can express. The other fields then describe more requests than the rule. */
  readonly others: readonly string[];
}

const MAX_MATCHES = 2000;
const MAX_DEPTH = 20;
const TOKEN = /\s*(`[^`]*`|"(?:[^"\\]|\\.)*"|&&|\|\||\w+|\S)/gy;
/** A pattern for one more label before a domain, in the syntax of version 2 or 3. */
const WILDCARD = /^(?:\{\w+(?::(?:\.|\[[^\]]+\])[+*])?\}|\^?\(?(?:\.|\[[^\]]+\])[+*]\)?)((?:\\?\.[\w-]+)+)\$?$/;

class RuleError extends Error {}

/** @returns undefined for a text that is no rule */
export function readRule(text: string): readonly Match[] | undefined {
  const tokens = [...text.trim().matchAll(TOKEN)].map(([, token]) => token!).reverse();
  const matches = attempt(() => readAlternatives(tokens, 0), RuleError);
  return tokens.length === 0 ? matches : undefined;
}

/** @param tokens the last is the next */
function readAlternatives(tokens: string[], depth: number): readonly Match[] {
  const all: Match[] = [];
  do {
    let matches = readTerm(tokens, depth);
    while (takes(tokens, "&&")) {
      const more = readTerm(tokens, depth);
      if (matches.length * more.length > MAX_MATCHES) throw new RuleError();
      matches = matches.flatMap((one) => more.map((other) => both(one, other)));
    }
    if (all.push(...matches) > MAX_MATCHES) throw new RuleError();
  } while (takes(tokens, "||"));
  return all;
}

function readTerm(tokens: string[], depth: number): readonly Match[] {
  if (depth > MAX_DEPTH) throw new RuleError();
  if (takes(tokens, "!")) {
    readTerm(tokens, depth + 1);
    return [{ others: ["a negation (!)"] }];
  }
  const name = /^\w/.test(tokens.at(-1) ?? "") ? tokens.pop() : undefined;
  if (!takes(tokens, "(")) throw new RuleError();
  const matches = name === undefined ? readAlternatives(tokens, depth + 1) : matchesOf(name, readArguments(tokens));
  if (!takes(tokens, ")")) throw new RuleError();
  return matches;
}

function readArguments(tokens: string[]): readonly string[] {
  const values: string[] = [];
  do {
    const token = tokens.pop() ?? "";
    if (!/^[`"]./s.test(token) || values.push(token.slice(1, -1)) > MAX_MATCHES) throw new RuleError();
  } while (takes(tokens, ","));
  return values;
}

function takes(tokens: string[], token: string): boolean {
  return tokens.at(-1) === token && tokens.pop() !== undefined;
}

function matchesOf(name: string, values: readonly string[]): readonly Match[] {
  const inexact = [`${name}(…)`];
  switch (name.toLowerCase()) {
    case "host":
    case "hostheader":
      return values.map((host) => ({ host: host.toLowerCase(), others: [] }));
    case "hostregexp":
      return values.map((pattern) => {
        const domain = WILDCARD.exec(pattern)?.[1];
        return domain ? { host: `*${domain.replaceAll("\\", "").toLowerCase()}`, others: [] } : { others: inexact };
      });
    case "pathprefix":
      return values.map((path) => ({ path, others: [] }));
    case "path":
      return values.map((path) => ({ path, others: inexact }));
    case "clientip":
      return [{ clients: values, others: [] }];
    default:
      return [{ others: inexact }];
  }
}

function both(a: Match, b: Match): Match {
  const twice = (["host", "path", "clients"] as const).filter((key) => a[key] && b[key] && a[key] !== b[key]);
  const others = [...a.others, ...b.others, ...twice.map((key) => `two conditions on the ${key}`)];
  return { ...a, ...b, others: [...new Set(others)] };
}

/** Returns whether a route for one host and path takes the requests for another, unless a more exact route does. */
export function covers(route: { host: string; path: string }, { host, path }: { host: string; path: string }): boolean {
  const isOfHost = route.host === host || route.host === host.replace(/^[^.]+/, "*");
  return isOfHost && (route.path === "/" || `${path}/`.startsWith(`${route.path}/`));
}

/** Finds the route that takes the requests for a host and a path: the host's own with the longest prefix, or else a wildcard's. */
export function takerOf<Route extends { host: string; path: string }>(
  routes: readonly Route[],
  site: { host: string; path: string },
): Route | undefined {
  const rank = ({ host, path }: Route) => (host === site.host ? 1000 : 0) + path.length;
  return routes.filter((route) => covers(route, site)).sort((a, b) => rank(b) - rank(a))[0];
}
