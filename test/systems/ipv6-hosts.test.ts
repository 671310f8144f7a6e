/** The first day on hosts without IPv4, on Debian's own kernel, where WireGuard encrypts their networks: see test/packaging/ipv6-hosts.test.ts. */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runDebianKernel } from "../../scripts/bed/debian-kernel.js";
import { PROJECT } from "../sources.js";
import { builtPackage } from "./package.js";

const LIMIT_MS = 180 * 60_000;
const AVA = "node_modules/ava/entrypoints/cli.js --match 'the first day*' build/test/packaging/ipv6-hosts.test.js";

test("setup encrypts three hosts without IPv4, and they serve an application", async (t) => {
  t.timeout(LIMIT_MS + 60_000);
  const share = mkdtempSync(join(PROJECT, "build/ipv6-hosts-"));
  t.teardown(() => rmSync(share, { recursive: true, force: true }));
  copyFileSync(builtPackage(), join(share, "tswarm.deb"));
  const command = `CI=true TEST_SERIES=any TSWARM_TEST_PACKAGE=/run/share/tswarm.deb ${process.execPath} ${AVA} | cat`;
  const machine = await runDebianKernel(
    {
      command: `set -o pipefail; ${command}`,
      share,
      project: PROJECT,
      memoryMb: 8192,
      signal: AbortSignal.timeout(LIMIT_MS),
    },
    "instructions and idle time",
  );
  t.is(machine.status, 0, machine.console);
  t.regex(machine.console, /networks are encrypted with WireGuard/);
});
