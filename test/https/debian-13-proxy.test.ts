/** Repeats the proxy's tests with Debian 13's HAProxy. CI has time only for an older version and a newer one. */
import { execFileSync, spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import test from "ava";
import { parseTap } from "../../scripts/bed/tap.js";
import { BUILD } from "../../scripts/fabric/programs.js";

const AVA = ["node_modules/ava/entrypoints/cli.js", "--tap", "--timeout=5m"];
const FILES = "build/test/agent/ingress/haproxy/**/*.test.js";

test("the proxy's tests pass with HAProxy 3.0", (t) => {
  const env = { ...process.env, PATH: `${join(BUILD, "haproxy-trixie")}:${process.env.PATH}`, TEST_SERIES: "any" };
  t.regex(execFileSync("haproxy", ["-v"], { env, encoding: "utf8" }), /^HAProxy version 3\.0\./);
  const options = { env, cwd: resolve(BUILD, ".."), encoding: "utf8" } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [...AVA, FILES], options);
  const { results } = parseTap(stdout);
  t.log(`${results.length} tests`);
  t.deepEqual(
    results.filter(({ outcome }) => outcome !== "passed"),
    [],
  );
  t.is(status, 0, stderr);
});
