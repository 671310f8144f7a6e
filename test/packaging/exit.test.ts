/** Tests that the programs end on the packages' Node.js although V8 has much left to compile: see src/host/safe-exit.ts. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { packagedNodePath } from "../../scripts/fabric/packaged-node.js";
import { BUILD, DAEMON_NODE_OPTIONS, packageVersion } from "../../src/host/installation.js";
import { temporaryDirectory } from "../temporary-directory.js";

/** Makes many large functions hot right before the exit. Without the remedy, most runs then hang. */
const BUSY_EXIT = `
const exit = process.exit;
process.exit = (status) => {
  const sums = Array.from({ length: 1500 }, (_, at) => "sum += a.x * " + at + " + a.y;").join("");
  const bodies = Array.from({ length: 50 }, (_, at) => "let sum = " + at + "; if (a.z) {" + sums + "} return sum;");
  const functions = bodies.map((body) => new Function("a", body));
  for (const one of functions) one({});
  for (const one of functions) for (let call = 0; call < 20; call++) one({});
  console.log("busy");
  exit(status);
};`;
const RUNS = 5;
const LIMIT_MS = 120_000;

test("tswarmd exits while V8 has much to compile", (t) => {
  const preload = join(temporaryDirectory(t), "busy-exit.cjs");
  writeFileSync(preload, BUSY_EXIT);
  const args = [...DAEMON_NODE_OPTIONS, "--require", preload, join(BUILD, "src/daemon/main.js"), "--version"];
  const env = { PATH: packagedNodePath() };
  for (let run = 0; run < RUNS; run++) {
    const outcome = spawnSync("node", args, { env, encoding: "utf8", timeout: LIMIT_MS, killSignal: "SIGKILL" });
    t.like(outcome, { status: 0, stdout: `${packageVersion()}\nbusy\n`, stderr: "" });
  }
});
