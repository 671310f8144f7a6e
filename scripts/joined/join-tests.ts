/**
 * Groups the files of `npm test`, because AVA starts a process for each file, which takes up to a second of CPU time. Generated files in `build/test/joined` import
 * them, and `npm test` runs those in their place (see ava.config.mjs). Files that only compute share one process per directory and run concurrently.
 * Others share a process with a few, and run one after the other.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { BUILD } from "../../src/host/installation.js";
import { withoutAliases } from "../compat/moved-exports.js";
import { pathOf, select } from "../series/select.js";
import { entryText, JOINED, type JoinedTests, redirectAva, TESTS } from "./entry-file.js";

/** The module by which kernel tests are declared. */
const KERNEL_TEST = join(TESTS, "kernel/kernel-test.js");
/** Matches the import of AVA. The compiler keeps the braces from which it has removed the types. */
const OWN_TEST = /^import test(?:, \{ *\})? from "ava";$/m;

/** Imports that do not count as I/O: the wire types need gRPC only for its types, and a stack trace only reads source maps. */
const HARMLESS = /\/build\/src\/(api\/generated\/|log\/stack-trace\.js$)/;
const IMPORT = /^(?:import|export)\b(?:[^;"]*?\bfrom)? ?"([^"]+)"/gm;
/** Modules for I/O, or with state that is shared by the whole process. */
const BUSY =
  /^(node:(child_process|worker_threads|fs|fs\/promises|net|http|http2|dgram|tls)|koffi|execa|@grpc\/grpc-js)$/;

/** The modules that a file imports, each with its specifiers. */
const known = new Map<string, readonly string[]>();

function specifiersOf(module: string): readonly string[] {
  let found = known.get(module);
  if (!found) {
    found = [...withoutAliases(readFileSync(module, "utf8")).matchAll(IMPORT)].map((match) => match[1]!);
    known.set(module, found);
  }
  return found;
}

/** Folders whose tests take long enough for a process of their own. */
const LONG = /^(bed|cluster|demo|packaging)\//;
/** Modules that start whole hosts, whose tests take as long. */
const LARGE = /\/scripts\/fabric\/(cluster|engine|host-fabric)\.js$/;
/** Matches code that changes or measures its own process, which therefore needs one of its own. */
const OF_PROCESS = /\bglobalThis\b|\bDate\.now =|\bprocess\.(env\.\w+ = |memoryUsage|cpuUsage|on\()/;
/** This module has a top-level await, so its importers would declare their tests after AVA has started those of the other files. */
const ASYNC_MODULE = join(BUILD, "src/cli/program.js");
const FILES_IN_TURN = 8;

type Kind = "computes" | "takes turns" | "tests the kernel" | "alone";

/** Determines how a file can be grouped. Only files that declare plain tests or kernel tests themselves are grouped. */
function kindOf(file: string): Kind {
  const text = readFileSync(file, "utf8");
  if (/\btest\.(?!js\b)[a-z]/.test(text)) return "alone";
  const modules = new Set([file]);
  let kind: Kind = "computes";
  for (const module of modules) {
    if (module === KERNEL_TEST) {
      kind = "tests the kernel";
      continue;
    }
    if (LARGE.test(module) || module === ASYNC_MODULE) return "alone";
    if (module.startsWith(TESTS) && OF_PROCESS.test(readFileSync(module, "utf8"))) return "alone";
    for (const specifier of specifiersOf(module)) {
      if (specifier.startsWith(".")) {
        if (specifier.endsWith(".js")) modules.add(join(dirname(module), specifier));
      } else if (specifier === "ava") {
        if (module !== file) return "alone";
      } else if (BUSY.test(specifier) && !HARMLESS.test(module)) {
        if (kind === "computes") kind = "takes turns";
      }
    }
  }
  return kind === "tests the kernel" || OWN_TEST.test(text) ? kind : "alone";
}

rmSync(JOINED, { recursive: true, force: true });
/** The files that keep a process of their own. */
const alone: string[] = [];
/** The generated files whose tests only compute, which `npm run test:unit` runs. */
const unit = new Set<string>();
const rooms = new Map<string, JoinedTests[]>();
/** The number of files in each folder that run one after the other. */
const turns = new Map<string, number>();
redirectAva();
for (const name of select("test").names) {
  const path = `${name}.test.js`;
  const [folder = "", ...place] = name.split("/");
  const kind = place.length === 0 || LONG.test(path) ? "alone" : kindOf(join(TESTS, path));
  if (kind === "alone") {
    alone.push(pathOf(name));
    continue;
  }
  const takesTurns = kind !== "computes";
  let room = folder;
  if (takesTurns) {
    const before = turns.get(folder) ?? 0;
    turns.set(folder, before + 1);
    room = `${folder}-${Math.floor(before / FILES_IN_TURN) + 1}`;
  } else unit.add(pathOf(`joined/${room}`));
  rooms.set(room, [...(rooms.get(room) ?? []), { path, place: place.join(" › "), takesTurns }]);
}
for (const [room, tests] of rooms) writeFileSync(join(JOINED, `${room}.test.js`), entryText(room, tests));
const all = [...alone, ...[...rooms.keys()].map((room) => pathOf(`joined/${room}`))];
writeFileSync(join(JOINED, "files.json"), JSON.stringify({ all, unit: [...unit] }));
