/** Tests the bundles of a node's programs, which scripts/joined/join-programs.ts builds. */
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import test, { type ExecutionContext } from "ava";
import { MANAGER_NODE_OPTIONS } from "../../src/daemon/manager/manager-process.js";
import { PROJECT } from "../sources.js";

const BUILD = join(PROJECT, "build");
const JOINED = join(BUILD, "joined");
/** Node's options in the first line of the daemon's program. */
const DAEMON_NODE_OPTIONS = /node (.*) --\n/
  .exec(readFileSync(join(BUILD, "src/daemon/main.js"), "utf8"))![1]!
  .split(" ");

function newFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-joined-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Compiles a program as its starter does. @returns whether V8 has rejected its code cache; undefined when there was none that fits the program */
function isCacheRejected(program: string, options: readonly string[], before = ""): boolean | undefined {
  const address = (path: string) => JSON.stringify(pathToFileURL(path).href);
  const compile = `import(${address(join(BUILD, "src/daemon/joined/program.js"))}).then(({ compileProgram }) =>
    process.stdout.write(String(compileProgram(new URL(${address(program)})).script.cachedDataRejected)))`;
  const main = `const { Worker } = await import("node:worker_threads");
    const { acceptCodeCaches, optimizeFor } = await import(${address(join(BUILD, "src/daemon/v8-settings.js"))});
    ${before} acceptCodeCaches();`;
  const run = before ? `new Worker(${JSON.stringify(compile)}, { eval: true });` : compile;
  const args = [...options, "--input-type=module", "-e", `${main} ${run}`];
  const said = execFileSync(process.execPath, args, { encoding: "utf8" });
  return said === "undefined" ? undefined : said === "true";
}

test("V8 accepts the code caches of programs and threads, whatever its flags are", (t) => {
  t.false(isCacheRejected(join(JOINED, "daemon-main.cjs"), DAEMON_NODE_OPTIONS));
  t.false(isCacheRejected(join(JOINED, "manager-main.cjs"), MANAGER_NODE_OPTIONS));
  for (const thread of ["agent-network-data-plane-worker.cjs", "daemon-engine-api-api-thread.cjs"]) {
    t.false(isCacheRejected(join(JOINED, thread), DAEMON_NODE_OPTIONS, 'optimizeFor("memory");'), thread);
  }
});

test("a code cache is ignored when it is damaged, or was made for another program or by another Node", (t) => {
  const folder = newFolder(t);
  const [program, cache] = [join(folder, "host-main.cjs"), join(folder, "host-main.code")];
  const source = readFileSync(join(JOINED, "host-main.cjs"), "latin1");
  const code = readFileSync(join(JOINED, "host-main.code"));
  const isUsed = (text: string, ...parts: readonly Uint8Array[]) => {
    writeFileSync(program, text);
    writeFileSync(cache, Buffer.concat(parts));
    return isCacheRejected(program, []) === false;
  };
  t.true(isUsed(source, code));
  t.false(isUsed(source.replace("0", "1"), code), "the source has changed, but not its length");
  t.false(isUsed(source, code.subarray(0, -1), Buffer.from([code.at(-1)! ^ 1])));
  t.false(isUsed(source, code.subarray(0, 1000)));
  t.false(isUsed(source));
  for (const own of [process.version, ` ${process.arch},`]) {
    const other = own.replace(/\d/, "?");
    t.false(isUsed(source, Buffer.from(code.toString("latin1").replace(own, other), "latin1")), own);
  }
});

test("the daemon starts without its modules, from any folder, through a link", (t) => {
  const folder = newFolder(t);
  for (const path of ["package.json", "build/joined", "build/src/daemon/main.js"]) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    cpSync(join(PROJECT, path), join(folder, path), { recursive: true });
  }
  symlinkSync(join(PROJECT, "node_modules"), join(folder, "node_modules"));
  symlinkSync(join(folder, "build/src/daemon/main.js"), join(folder, "tswarmd"));
  const { version } = JSON.parse(readFileSync(join(PROJECT, "package.json"), "utf8")) as { readonly version: string };
  const isStarted = () =>
    t.is(execFileSync(join(folder, "tswarmd"), ["--version"], { encoding: "utf8" }), `${version}\n`);
  isStarted();
  copyFileSync(join(JOINED, "host-main.code"), join(folder, "build/joined/daemon-main.code"));
  isStarted();
  rmSync(join(folder, "build/joined/daemon-main.code"));
  isStarted();
});

test("bundled programs contain no path of the build machine", (t) => {
  const files = [
    ...readdirSync(JOINED).map((name) => join(JOINED, name)),
    ...["daemon/main.js", "manager/main.js"].map((path) => join(BUILD, "src", path)),
  ];
  t.true(files.length > 3);
  t.deepEqual(
    files.filter((path) => readFileSync(path, "utf8").includes(PROJECT)),
    [],
  );
});
