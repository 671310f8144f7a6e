/** The ways in which real servers read the target of a request. Each returns the path by which the server routes. This module is pure. */
import { posix } from "node:path";
import { parse } from "node:url";
import * as fc from "fast-check";

type Step = (path: string) => string;

const decode: Step = (path) => path.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
const dropParameters: Step = (path) => path.replace(/;[^/]*/g, "");
const backslashes: Step = (path) => path.replaceAll("\\", "/");
const mergeSlashes: Step = (path) => path.replace(/\/+/g, "/");
const cutAtZero: Step = (path) => path.split("\0")[0]!;
const trimSegments: Step = (path) => path.replace(/[ \t]*\/[ \t]*|[ \t]+$/g, (found) => found.trim());
const decodeButSlashes: Step = (path) => decode(path.replace(/%2f/gi, "%252f"));
const withoutQuery: Step = (target) => target.split(/[?#]/)[0]!;
const whatwg: Step = (target) => new URL(target, "http://server").pathname;
/** RFC 3986, section 5.2.4. */
const removeDots: Step = (path) => {
  const kept: string[] = [];
  for (const segment of path.split("/").slice(1)) {
    if (segment === "..") kept.pop();
    else if (segment !== ".") kept.push(segment);
  }
  return `/${kept.join("/")}`;
};

const STEPS: Readonly<Record<string, readonly Step[]>> = {
  literal: [withoutQuery],
  Express: [(target) => parse(target).pathname ?? "/"],
  "WHATWG URL": [whatwg],
  "WHATWG URL, then a file server": [whatwg, decode, posix.normalize],
  "WHATWG URL, then Spring": [whatwg, dropParameters, decode, trimSegments, mergeSlashes],
  "WSGI and CGI": [withoutQuery, decode],
  "nginx and Go": [withoutQuery, decode, posix.normalize],
  "a server in C": [withoutQuery, decode, cutAtZero, posix.normalize],
  Tomcat: [withoutQuery, dropParameters, decode, backslashes, posix.normalize],
  Kestrel: [withoutQuery, decodeButSlashes, removeDots],
  IIS: [withoutQuery, decode, backslashes, removeDots, mergeSlashes],
  "nginx, then Tomcat": [withoutQuery, decode, posix.normalize, withoutQuery, dropParameters, decode, posix.normalize],
};

/** Returns the path in each reading, but for those in which the server would refuse it. */
export function readings(target: string): (readonly [server: string, path: string])[] {
  return Object.entries(STEPS).flatMap(([server, steps]) => {
    try {
      return [[server, steps.reduce((path, step) => step(path), target)] as const];
    } catch {
      return [];
    }
  });
}

const escaped = (letter: string): string => `%${letter.charCodeAt(0).toString(16)}`;
const word = fc
  .tuple(fc.constantFrom("admin", "admin", "pub", "api", "keys", "x", "..", "..", ".", ""), fc.nat(15), fc.nat(4))
  .map(([name, kind, at]) => {
    const change = [(one: string) => one.toUpperCase(), escaped, (one: string) => escaped(one).replace("%", "%25")][
      kind
    ];
    return change && at < name.length ? name.slice(0, at) + change(name[at]!) + name.slice(at + 1) : name;
  });
const mostly = (usual: string, ...others: string[]): fc.Arbitrary<string> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 4 }, fc.constantFrom(...others));
const segment = fc.tuple(
  mostly("/", "//", "\\", "%2f", "%5C", "%252F"),
  word,
  mostly("", ";", ";x", "%3bx", "%23", "%3F", "%00", "%20", "%09", "%", "%C3%A9"),
);
/** Paths of a few known words, in the spellings about which servers disagree. */
export const spellings = fc
  .array(segment, { minLength: 1, maxLength: 5 })
  .map((parts) => `/${parts.flat().slice(1).join("")}`);
