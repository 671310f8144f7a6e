/** Finds the redirects of routes that do what the regular expressions of Traefik do, by trying them on some URLs. */
import { createContext, Script } from "node:vm";
import { attempt } from "../../async/attempt.js";
import type { Middleware } from "../../model/traefik/middlewares.js";
import type { Match, PathTest } from "../../model/traefik/rule.js";

type Redirect = NonNullable<Middleware["redirect"]>;

/** What follows the path of the route in those URLs. */
const RESTS = ["/", "/a", "/B/c.d?e=f&g"];
/** Go needs linear time for any pattern, but JavaScript does not. */
const TIMEOUT_MS = 1000;
/** Unlike Go, JavaScript would find an empty match after one that reaches the end. */
const REPLACE = new Script("urls.map((url) => url.replace(new RegExp('(?!$)(?:' + pattern + ')', 'g'), replacement))");
const MAX_PATTERN_LENGTH = 300;
const MAX_ALTERNATIVES = 20;
const INNER_GROUP = /\((?:\?:)?([^()]*)\)(\?)?(?![*+{])/;
/** A pattern without groups: any host, a literal path, and then the end of the URL or anything. */
const FOR_ONE_PATH = /^(?:[^/]*:\/\/)?([^/]*)(?=\/)(\/[\w.~/-]*?)??(\/\?)?(\$|\.\*\$?|\[\^#\]\*\$?)?$/;

let context: object | undefined;

/** @returns what becomes of each URL; undefined for a pattern that JavaScript cannot run */
function replaced({ pattern, replacement }: Redirect, urls: readonly string[]): readonly string[] | undefined {
  context ??= createContext();
  const values = Object.assign(context, { pattern, replacement: replacement.replace(/\$\{(\d)\}/g, "$$0$1"), urls });
  return attempt((): readonly string[] => REPLACE.runInContext(values, { timeout: TIMEOUT_MS }));
}

/** Writes out the groups and alternatives of a pattern. */
function alternativesOf(pattern: string): readonly string[] | undefined {
  const open = [pattern.replace(/\\([/.-])/g, "$1").replaceAll("[^/]", "_")];
  const done: string[] = [];
  for (let text = open.pop(); text !== undefined; text = open.pop()) {
    const group = INNER_GROUP.exec(text);
    if (group) {
      const before = text.slice(0, group.index);
      const after = text.slice(group.index + group[0].length);
      open.push(...[...group[1]!.split("|"), ...(group[2] ? [""] : [])].map((one) => before + one + after));
    } else done.push(...text.split("|"));
    if (open.length + done.length > MAX_ALTERNATIVES) return undefined;
  }
  return done;
}

/** Lists the paths that a pattern names. @returns undefined unless it is only for these */
function pathsOf({ pattern }: Redirect): readonly PathTest[] | undefined {
  const alternatives = pattern.length > MAX_PATTERN_LENGTH ? undefined : alternativesOf(pattern);
  const tests: PathTest[] = [];
  for (const text of alternatives ?? []) {
    const [, host, path = "", slash, end] = FOR_ONE_PATH.exec(text) ?? [];
    // A pattern such as ".*/$" is for any path.
    if (host === undefined || (path.length < 2 && /\.[*+]/.test(host))) return undefined;
    const isExact = end === "$";
    for (const one of isExact && slash ? [path, `${path}/`] : [path]) tests.push({ path: one || "/", isExact });
  }
  return alternatives && tests;
}

/** Gives each path that a redirect names a match of its own, and takes it out of the match that had it. */
export function withRedirectPaths(
  matches: readonly Match[],
  members: readonly Middleware[],
  isPlain: boolean,
): readonly Match[] {
  const named = members.flatMap(({ redirect }) => (redirect && pathsOf(redirect)) ?? []);
  const tests = [...new Map(named.map((test) => [JSON.stringify(test), test])).values()];
  const isBelow = (inner: PathTest, { path, isExact }: PathTest) =>
    !isExact && inner.path.startsWith(path) && (inner.isExact || inner.path !== path);
  return matches.flatMap((match) => {
    const whole = { path: match.path ?? "/", isExact: match.isExact === true };
    const own = tests.filter(
      (test) => isBelow(test, whole) && redirectOf(members, { ...match, ...test }, isPlain)?.size !== 0,
    );
    return [whole, ...own].map((test) => ({
      ...match,
      ...test,
      excluded: [...(match.excluded ?? []), ...own.filter((other) => isBelow(other, test))],
    }));
  });
}

/** Returns whether a redirect fits none of the tried URLs, and so may be for some other path. */
export function losesRedirect(members: readonly Middleware[], matches: readonly Match[], isPlain: boolean): boolean {
  const isFound = (one: Middleware) => matches.some((match) => redirectOf([one], match, isPlain)?.size);
  const redirects = members.filter(({ redirect }) => redirect);
  return (
    redirects.length > 0 &&
    (!redirects.some(isFound) || redirects.some((one) => !pathsOf(one.redirect!) && !isFound(one)))
  );
}

/** @returns the keys of the redirect, if any; undefined if no route can do the same */
export function redirectOf(
  members: readonly Middleware[],
  { host, path = "/", isExact }: Match,
  isPlain: boolean,
): ReadonlyMap<string, string> | undefined {
  const origin = `${isPlain ? "http" : "https"}://${host}`;
  const base = origin + (isExact ? path : path.replace(/\/$/, ""));
  const rests = isExact ? [""] : RESTS;
  for (const [at, { redirect }] of members.entries()) {
    if (!redirect) continue;
    const results = replaced(
      redirect,
      rests.map((rest) => base + rest),
    );
    const isChanged = (url: string, index: number) => url !== base + rests[index]!;
    // The path with a final slash has a match of its own, if the pattern names it.
    const tried = !isExact && pathsOf(redirect)?.every((one) => one.isExact) ? [] : results;
    if (tried && !tried.some(isChanged)) continue;
    const location = isExact ? results?.[0] : results?.[0]?.slice(0, -1);
    if (location === undefined || !results?.every((url, index) => url === location + rests[index]!)) return undefined;
    // The pattern then sees another path.
    if (members.slice(0, at).some((one) => one.strippedPrefixes)) return undefined;
    const target = location.startsWith(`${origin}/`) ? location.slice(origin.length) : location;
    return new Map([["redirect", target], ...(redirect.isPermanent ? [] : [["redirect-status", "307"] as const])]);
  }
  return new Map();
}
