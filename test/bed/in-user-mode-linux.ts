/** Runs a test file in User-Mode Linux, whatever this machine's kernel has. */
import { relative } from "node:path";
import test from "ava";
import { runKernelSuites } from "../../scripts/bed/kernel-run.js";
import { PROJECT } from "../sources.js";

const SILENCE_MS = 12 * 60_000;

/**
 * Outside of the machine, this declares one test, which runs the file inside. That has one slow processor, IPVS and legacy iptables.
 * @param file the caller's `import.meta.filename`
 * @param declare declares the tests, and is called only inside
 */
export function inUserModeLinux(file: string, declare: () => void): void {
  if (process.env.TSWARM_KERNEL === "uml") {
    declare();
    return;
  }
  const suite = relative(PROJECT, file);
  test.serial(`${suite} passes in User-Mode Linux`, async (t) => {
    t.timeout(4 * SILENCE_MS);
    const run = await runKernelSuites({
      project: PROJECT,
      suites: [suite],
      ...(process.env.TEST_SERIES && { series: process.env.TEST_SERIES }),
      records: "",
      silenceMs: SILENCE_MS,
      onProgress: () => {},
    });
    t.log(run.results.map(({ title, outcome, diagnostics }) => `${outcome}: ${title}\n${diagnostics}`).join("\n"));
    t.is(run.status, 0, run.console.slice(-4000));
    t.deepEqual([...new Set(run.results.map(({ outcome }) => outcome))], ["passed"]);
  });
}
