/** Runs programs at another date, with libfaketime. The machine's clock, timers and the engines are not affected. */
import { chmodSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "./programs.js";

const LIBRARIES = join(BUILD, "libfaketime/usr/lib");

/**
 * A daemon starts its manager by `process.execPath`, and without its environment. Its other programs keep the real
 * time. The library's shared memory is of no use here, and would outlive a process that is killed.
 */
const PRELOAD = `process.execPath = __dirname + "/node";
delete process.env.LD_PRELOAD;
delete process.env.FAKETIME_SHARED;
for (const name of ["faketime_shm_", "sem.faketime_sem_"])
  require("node:fs").rmSync("/dev/shm/" + name + process.pid, { force: true });
`;

/** Writes the programs `node` and `curl`, for which it is now `nowMs`, into a folder that is meant for PATH. */
export function writeShiftedPrograms(folder: string, nowMs: number): void {
  // This process may have a shifted clock itself.
  const shiftS = Math.round((nowMs - Date.now()) / 1000) + Number(process.env.FAKETIME ?? 0);
  const variables = [
    `LD_PRELOAD='${join(LIBRARIES, readdirSync(LIBRARIES)[0]!, "faketime/libfaketimeMT.so.1")}'`,
    `FAKETIME=${shiftS < 0 ? "" : "+"}${shiftS} FAKETIME_CACHE_DURATION=86400 NO_FAKE_STAT=1`,
    "FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0",
  ];
  const preload = join(folder, "preload.cjs");
  writeFileSync(preload, PRELOAD);
  const commands = { node: `'${readlinkSync("/proc/self/exe")}' --require '${preload}'`, curl: "/usr/bin/curl" };
  for (const [name, command] of Object.entries(commands))
    writeFileSync(join(folder, name), `#!/bin/sh\n${variables.join(" ")} exec ${command} "$@"\n`);
  // Managers run as another user.
  for (const name of [".", ...readdirSync(folder)]) chmodSync(join(folder, name), 0o755);
}
