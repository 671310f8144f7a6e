/** A team deploys one project in seeded orders, and one of its members has tsctl 0.6.0. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import type { Outcome } from "../cli/run.js";
import { releasedBuild } from "../cluster/released-build.js";
import { playOrder } from "./team-orders.js";

function runEarlier(args: readonly string[]): Promise<Outcome> {
  const main = join(releasedBuild("8e0b8e6f"), "src/cli/main.js");
  return new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [main, ...args],
      { env: { PATH: process.env.PATH } },
      (_, stdout, stderr) => resolve({ status: child.exitCode, stdout, stderr }),
    );
  });
}

test.before(() => void releasedBuild("8e0b8e6f"));

for (let seed = 101; seed <= 108; seed++) {
  test.serial(`only tsctl 0.6.0 brings a replaced value back unasked, in order ${seed}`, (t) =>
    playOrder(t, seed, runEarlier),
  );
}
