/** A power cut right after the move of a volume, on Debian's own kernel with real disks. Unlike hosts that are namespaces, the machine loses its page cache. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runDebianKernel } from "../../scripts/bed/debian-kernel.js";
import { PROJECT } from "../sources.js";
import type { AfterPowerCut } from "./power-cut-machine.js";

const BOOT_LIMIT_MS = 60 * 60_000;

test("after a power cut right after a move, the database starts on the target and has every commit", async (t) => {
  t.timeout(2 * BOOT_LIMIT_MS + 60_000);
  const share = mkdtempSync(join(PROJECT, "build/power-cut-"));
  t.teardown(() => rmSync(share, { recursive: true, force: true }));
  const disks = ["source", "target"].map((name) => join(share, `${name}.disk`));
  for (const disk of disks) execFileSync("mkfs.ext4", ["-q", disk, "1G"]);
  const command = `${process.execPath} ${join(import.meta.dirname, "power-cut-machine.js")}`;
  const boot = () => {
    const signal = AbortSignal.timeout(BOOT_LIMIT_MS);
    return runDebianKernel(
      { command, share, project: PROJECT, memoryMb: 2048, signal },
      "instructions and idle time",
      disks,
    );
  };

  const first = await boot();
  t.true(existsSync(join(share, "commits.json")), first.console);
  t.is(first.status, undefined, "the machine has ended before its command");

  const second = await boot();
  t.is(second.status, 0, second.console);
  const { starts, acknowledged, lost } = JSON.parse(readFileSync(join(share, "result.json"), "utf8")) as AfterPowerCut;
  t.log(`${acknowledged} commits before the cut`);
  t.deepEqual(starts, [{ node: "target", release: 1, overlaps: false, isEmpty: false }]);
  t.deepEqual(lost, []);
});
