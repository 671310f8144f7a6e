/**
 * Writes the rules that find a request's route, and refuse a path that a server may read as one of another route. This module is pure.
 *
 * Servers differ in how they read escapes, backslashes, parameters and repeated slashes. A route's prefix has none of these, so each such step can
 * only make a longer prefix match. If the literal path has the route of the most lenient reading, then all readings between them have it too. The
 * readings that drop whole segments are checked apart. So are exact routes: only the literal path finds one, and a reading that
 * finds a guarded one is refused. Paths are never rewritten.
 */
import { END, FORK, GUARDED, LOWER_CASE } from "./path-checks.js";
import type { Paths } from "./paths.js";

/** It bounds the work on one path, and lets the longest result of DECODE fit a buffer. */
const MAX_ODD_PATH = 16_384;
/** Each takes a pass over the path. */
const MAX_PARENT_SEGMENTS = 8;

/**
 * Keeps a broken escape, and turns an escaped slash into a backslash, so that "/" is left for what every server reads as a separator. A zero byte
 * would hide the rest from the rules; like "#", it ends the path for some servers.
 */
const DECODE = 'regsub("%(?![0-9a-f]{2})",%25,gi),regsub(%2f,%5c,gi),regsub(%00,%23,g),url_dec';
/** Some servers trim white space, also that of Latin-1 and Unicode. */
const TRIM = String.raw`regsub("[\\x01-\\x20\\x7f\\x85\\xa0\\xc2]+|\\xef\\xbb\\xbf",,g)`;
/** Drops parameters, empty segments and ".". The result ends with a slash. */
const CLEAN = String.raw`regsub("[\\\\]",/,g),regsub("[;#?][^/]*",,g),concat(/),regsub("/(?:[.]?/)++",/,g)`;
/** Unicode has four more letters whose other case is in ASCII. */
const FOLD = String.raw`lower,regsub("\\xe2\\x84\\xaa",k,g),regsub("\\xc5\\xbf",s,g),regsub("\\xc4[\\xb0\\xb1]",i,g)`;
/** Matches PREFIX,PREFIX…:PATH if the path begins with one of the prefixes. */
const BEGINS = String.raw`-m reg '^(?:[^:]*,)?(?<one>/[^:,]*)(?:,[^:]*)?:\k<one>'`;
const REFUSE = "http-request deny deny_status 400 if";

/** Sets txn.host, txn.path and txn.route, by the literal path. */
export function routeRules(paths: Paths): string[] {
  return [
    "http-request set-var(txn.host) req.fhdr(host),field(1,:),rtrim(.),lower",
    "http-request set-var(txn.path) str(/)",
    "http-request set-var(txn.path) path,concat(/)",
    ...lookUp(paths, "route", "path", "TRUE"),
  ];
}

function set(name: string, value: string, condition: string): string {
  return `http-request set-var(txn.${name}) '${value}' if ${condition}`;
}

/** Looks for the longest prefix of a path among the keys of the host, and then among those of its wildcard. */
function lookUp(paths: Paths, name: string, path: string, condition: string, mark = ""): string[] {
  const end = mark || path === "path" ? `,${END}` : "";
  const find = (host: string): string =>
    `var(txn.host),${host}concat(,txn.${path}${end}),map_beg(${paths.maps.routes})`;
  return [
    set(name, find(mark && `regsub(^,${mark}),`), condition),
    set(name, find(`regsub("^[^.]+",${mark}*),`), `${condition} !{ var(txn.${name}) -m found }`),
  ];
}

/** Refuses a request without a route, or with an ambiguous path. These rules need those of {@link routeRules} before them. */
export function pathRules(paths: Paths): string[] {
  /** Refuses the request if a reading has a route whose prefix the literal path lacks. */
  const compare = (reading: string): string[] => {
    const route = `${reading}_route`;
    const spellings = `${reading}_spellings`;
    const lacks = (name: string, prefixes = ""): string =>
      `${REFUSE} { var(txn.${name}) -m found } !{ var(txn.${name}),${prefixes}concat(:,txn.path) ${BEGINS} }`;
    return [
      ...lookUp(paths, route, reading, reading),
      lacks(route, "field(4,:),"),
      set(reading, `var(txn.${reading}),${FOLD}`, `any_case ${reading}`),
      ...lookUp(paths, spellings, reading, `any_case ${reading}`, LOWER_CASE),
      lacks(spellings),
    ];
  };
  const resolve = Array<string>(MAX_PARENT_SEGMENTS).fill('regsub("/[^/]++/[.][.]/",/)').join();
  return [
    String.raw`acl odd_path path -m reg '[^!-~]|[%;#\\]|/[/.]'`,
    "acl one_route var(txn.route) -m end :none",
    "acl any_case var(txn.route) -m end :case",
    ...["decoded", "clean", "head", "short"].map((name) => `acl ${name} var(txn.${name}) -m found`),
    "acl parent var(txn.clean) -m sub /../",
    "acl authority var(txn.decoded) -m reg '^/[/\\\\]'",

    "http-request deny deny_status 404 unless { req.fhdr(host) -m reg '^[A-Za-z0-9._-]+(:[0-9]{1,5})?$' }",
    // In other forms, servers disagree about where the path begins.
    `${REFUSE} !{ url -i -m reg '^(/|[*]$|(http|ws)s?://[a-z0-9._:-]+(/|$))' }`,

    // Some servers decode twice.
    set("decoded", `path,${DECODE},${DECODE},${TRIM}`, `!one_route odd_path { path,length le ${MAX_ODD_PATH} }`),
    `${REFUSE} !one_route odd_path !decoded`,
    set("clean", "var(txn.path)", "any_case"),
    set("clean", `var(txn.decoded),${CLEAN}`, "decoded"),

    // Servers disagree about where such a parameter ends. That matters only if a route begins below what precedes it.
    String.raw`acl open_parameter var(txn.decoded) -m reg '/[^/;]*+;[^/\\]*+\\'`,
    set(
      "head",
      String.raw`var(txn.decoded),regsub("(?s)(/[^/;]*+);[^/\\\\]*+\\\\.*","\\1"),${CLEAN},${FOLD},concat(./)`,
      "open_parameter",
    ),
    ...lookUp(paths, "fork", "head", "head", LOWER_CASE),
    `${REFUSE} { var(txn.fork) -m str ${FORK} }`,

    // What ".." removes depends on every other step, and a parser of URLs takes the first segment of "//a/b" for a host.
    String.raw`${REFUSE} parent { path -m reg '[^!-~]|[%;#\\]|//' } || authority { var(txn.decoded) -m reg '[;\\]' }`,
    set("short", `var(txn.decoded),regsub("^/+[^/]*",),${CLEAN}`, "authority"),
    set("short", `var(txn.clean),${resolve}`, "parent"),
    `${REFUSE} { var(txn.short) -m sub /../ }`,
    `${REFUSE} short { var(txn.route) -m found } !{ var(txn.route),field(4,:),concat(:,txn.short) ${BEGINS} }`,

    // Some servers end the path at such a sign, and so may find an exact path in any part of it.
    String.raw`acl cut var(txn.decoded) -m reg '^[^;#?]*+[;#?][^/\\]*+[/\\]'`,
    ...compare("clean"),
    ...lookUp(paths, "guarded", "clean", "any_case cut", GUARDED),
    `${REFUSE} { var(txn.guarded) -m found } || any_case cut authority`,
    ...compare("short"),
    "http-request deny deny_status 404 unless { var(txn.route) -m sub :http }",
  ];
}
