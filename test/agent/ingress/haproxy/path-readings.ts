/** The ways in which real servers read the target of a request. Each returns the path by which the server routes. This module is pure. */
import { posix } from "node:path";
import { parse } from "node:url";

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
