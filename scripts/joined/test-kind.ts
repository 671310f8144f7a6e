/** Tells from its imports what a compiled test file needs. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { TESTS } from "./entry-file.js";

/**
 * A file is of the first kind that one of its modules has. `alone` needs a process of its own, `hosts` starts daemons
 * or engines, `io` uses files, sockets or processes, and `unit` only computes.
 */
const KINDS = ["alone", "hosts", "io", "unit"] as const;
export type TestKind = (typeof KINDS)[number];

const IMPORT = /^(?:import|export)\b(?:[^;"]*?\bfrom)? ?"([^"]+)"/gm;
const IO =
  /^(node:(child_process|worker_threads|fs|fs\/promises|net|http|http2|dgram|tls)|koffi|execa|@grpc\/grpc-js)$/;
/** The wire types need gRPC only for its types, a stack trace only reads source maps, and a wait only the load. */
const WITHOUT_IO = /\/build\/(src\/api\/generated\/|src\/log\/stack-trace\.js$|scripts\/fabric\/poll\.js$)/;
const OF_HOSTS = /\/(scripts\/fabric\/(cluster|engine|host-fabric)|test\/packaging\/.*)\.js$/;
/** Code that changes or measures its own process. */
const OF_PROCESS =
  /\bglobalThis\b|\bDate\.now =|\bprocess\.(env\.\w+ = |memoryUsage|cpuUsage|on\()|readdirSync\("\/proc\/self\/fd"|\bunshare\(CLONE_NEWNS/;
/** Hooks that a shared module declares when it is loaded would belong only to the first file that imports it. */
const HOOK = /^test\.(serial\.)?(before|after)/m;

interface Module {
  readonly kind: TestKind;
  readonly imports: readonly string[];
}

const known = new Map<string, Module>();

function readModule(path: string): Module {
  const text = readFileSync(path, "utf8");
  const specifiers = [...text.matchAll(IMPORT)].map((match) => match[1]!);
  const is: Record<TestKind, boolean> = {
    alone: path.startsWith(TESTS) && (OF_PROCESS.test(text) || (!path.endsWith(".test.js") && HOOK.test(text))),
    hosts: OF_HOSTS.test(path),
    io: !WITHOUT_IO.test(path) && specifiers.some((one) => IO.test(one)),
    unit: true,
  };
  return {
    kind: KINDS.find((kind) => is[kind])!,
    imports: specifiers.filter((one) => /^\..*\.js$/.test(one)).map((one) => join(dirname(path), one)),
  };
}

/** @param name a test file, as scripts/series/list.ts names it */
export function kindOf(name: string): TestKind {
  const kinds = kindsOfModules(name);
  return KINDS.find((kind) => kinds.has(kind))!;
}

/** Also true of those files of the kind `alone` that start daemons or engines. */
export function startsHosts(name: string): boolean {
  return kindsOfModules(name).has("hosts");
}

function kindsOfModules(name: string): ReadonlySet<TestKind> {
  const paths = new Set([join(TESTS, `${name}.test.js`)]);
  const kinds = new Set<TestKind>();
  for (const path of paths) {
    const module = known.get(path) ?? readModule(path);
    known.set(path, module);
    kinds.add(module.kind);
    for (const imported of module.imports) paths.add(imported);
  }
  return kinds;
}
