/** The kernel tests that only Debian's own kernel can run: those of networks that WireGuard or IPsec encrypts, and of IPVS with nf_tables. */
import test from "ava";
import { runDebianKernel } from "../../scripts/bed/debian-kernel.js";
import { runKernelSuites } from "../../scripts/bed/kernel-run.js";
import { ADDED_BY_DEBIAN, chosenSuites, debianKernelSuites } from "../../scripts/bed/kernel-suites.js";
import { PROJECT } from "../sources.js";

const SILENCE_MS = 60 * 60_000;

const run = await runKernelSuites({
  project: PROJECT,
  machine: { name: "debian", run: runDebianKernel },
  suites: chosenSuites() ?? debianKernelSuites(PROJECT),
  added: ADDED_BY_DEBIAN,
  long: true,
  records: "",
  silenceMs: SILENCE_MS,
  onProgress: () => {},
});

test("the machine ran every suite to its end", (t) => {
  t.log(run.suites.join("\n"));
  t.true(run.results.length > 0);
  t.is(run.planned, run.results.length, run.console.slice(-4000));
});

for (const { title, outcome, diagnostics } of run.results) {
  test(title, (t) => t.is(outcome, "passed", diagnostics));
}
