/** Finds the route of a request, whose path may begin with an API version: `/v1.41/services`. */
import { ApiError, type Route } from "../route.js";

/** The newest minor version of the API that is served; the major version is 1. */
export const NEWEST_VERSION = 57;
/** The oldest minor version that is served: API 1.24 introduced swarm mode. */
export const OLDEST_VERSION = 24;

/** The parsed URL of a request. */
export interface Target {
  readonly version: number;
  /** The path without its version. */
  readonly path: string;
  readonly query: URLSearchParams;
}

/** Splits a request's URL into API version, path and query. @throws ApiError for a version that the server does not have */
export function parseTarget(url: string): Target {
  const question = url.indexOf("?");
  const whole = question < 0 ? url : url.slice(0, question);
  const query = new URLSearchParams(question < 0 ? "" : url.slice(question + 1));
  const [prefix, major, minor] = /^\/v(\d{1,4})\.(\d{1,4})(?=\/)/.exec(whole) ?? [];
  if (prefix === undefined) return { version: NEWEST_VERSION, path: whole, query };
  const version = Number(minor);
  const isNewer = Number(major) > 1 || version > NEWEST_VERSION;
  if (isNewer || Number(major) < 1 || version < OLDEST_VERSION) {
    const limit = isNewer ? `new. Maximum supported API version is 1.${NEWEST_VERSION}` : undefined;
    const least = `old. Minimum supported API version is 1.${OLDEST_VERSION}, please upgrade your client to a newer version`;
    throw new ApiError(400, `client version ${major}.${minor} is too ${limit ?? least}`);
  }
  return { version, path: whole.slice(prefix.length), query };
}

export interface Match<R> {
  readonly route: R;
  readonly params: Readonly<Record<string, string>>;
}

interface Pattern<R> {
  readonly route: R;
  readonly expression: RegExp;
  readonly names: readonly string[];
}

/** Names of images have slashes, which clients do not escape. */
const WITH_SLASHES = /^\/distribution\//;

export class Router<R extends Pick<Route, "method" | "path">> {
  readonly #patterns: readonly Pattern<R>[];

  constructor(routes: readonly R[]) {
    // A path without placeholders wins: "/services/create" is no service.
    this.#patterns = routes.map(patternOf).sort((a, b) => a.names.length - b.names.length);
  }

  /** Returns the matching route with its path parameters; undefined when none matches. @throws ApiError when the path has a broken escape */
  find(method: string, path: string): Match<R> | undefined {
    for (const { route, expression, names } of this.#patterns) {
      if (route.method !== method) continue;
      const values = expression.exec(path)?.slice(1);
      if (values) return { route, params: Object.fromEntries(names.map((name, at) => [name, decode(values[at]!)])) };
    }
    return undefined;
  }
}

function patternOf<R extends Pick<Route, "path">>(route: R): Pattern<R> {
  const names: string[] = [];
  const one = WITH_SLASHES.test(route.path) ? "(.+)" : "([^/]+)";
  const source = route.path
    .split(/(\{\w+\})/)
    .map((part) => {
      if (!part.startsWith("{")) return RegExp.escape(part);
      names.push(part.slice(1, -1));
      return one;
    })
    .join("");
  return { route, expression: new RegExp(`^${source}/?$`), names };
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new ApiError(400, `invalid escape in the path: ${text.slice(0, 100)}`);
  }
}
