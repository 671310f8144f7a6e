/** Tests the package's entry points: the example of each, and the dependencies that importing it loads. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import { importsOf, PROJECT, sourceText } from "../sources.js";

const SAID: Readonly<Record<string, string>> = {
  netlink: "west: mtu 1500, up\neast: mtu 1400, up\neast has 192.0.2.1/24\n192.0.2.7 is asked from 192.0.2.1\n",
  netns: "links: lo\nthe server says hello\n",
  ipvs: "applied again: 0 changes\n10.0.0.2: present, weight 1\n10.0.0.3: present, weight 1\n",
  overlay: "made: true, not as wanted: 0\nlooked again: 0 steps\nhealed: true, not as wanted: 0\n",
};
const { exports } = JSON.parse(sourceText("package.json")) as { readonly exports: Readonly<Record<string, string>> };

test("each entry point has an example", (t) => {
  const names = Object.keys(exports).filter((name) => name !== "./package.json" && !name.startsWith("./build/"));
  t.deepEqual(
    names.sort(),
    Object.keys(SAID)
      .map((name) => `./${name}`)
      .sort(),
  );
});

test("the package exports no internal module", (t) => {
  for (const module of ["src/async/timeout.js", "netns/namespace.js"]) {
    t.throws(() => import.meta.resolve(`tswarm/build/${module}`), { code: "ERR_PACKAGE_PATH_NOT_EXPORTED" });
  }
});

for (const [name, said] of Object.entries(SAID)) {
  test(`the example of tswarm/${name} does what it says`, (t) => {
    t.is(execFileSync(process.execPath, [join(PROJECT, "examples", `${name}.mjs`)], { encoding: "utf8" }), said);
  });

  test(`tswarm/${name} brings no protocol buffers, and starts nothing`, (t) => {
    const entry = exports[`./${name}`]!.replace(/^\.\/build\/(.*)\.js$/, "$1.ts");
    t.deepEqual(
      [...packagesOf(entry)].filter((target) => !target.startsWith("node:")).filter((target) => !SMALL.has(target)),
      [],
    );
    const script = `await import("tswarm/${name}"); console.log(process.report.getReport().workers.length)`;
    const options = { cwd: PROJECT, encoding: "utf8", timeout: 60_000 } as const;
    t.is(execFileSync(process.execPath, ["--input-type=module", "--eval", script], options), "0\n");
  });
}

/** The small dependencies, used for system calls, IP addresses and child processes. */
const SMALL = new Set(["koffi", "ip-address", "execa"]);

/** Returns the external packages that a source file imports, directly or transitively. */
function packagesOf(entry: string): ReadonlySet<string> {
  const found = new Set([entry]);
  for (const path of found) {
    if (!path.endsWith(".ts")) continue;
    for (const { target, typeOnly } of importsOf(path)) if (!typeOnly) found.add(target);
  }
  return new Set([...found].filter((path) => !path.endsWith(".ts")));
}
