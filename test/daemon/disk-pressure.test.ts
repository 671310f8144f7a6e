/** Tests when a node's disk counts as full, and when it no longer does. */
import test from "ava";
import { DiskPressure, type FreeSpace } from "../../src/daemon/agent/disk-pressure.js";

const MIB = 1 << 20;
const MUCH = { bytes: 10_000 * MIB, files: 1_000_000 };
const ROWS: readonly (readonly [FreeSpace, string | undefined])[] = [
  [MUCH, undefined],
  [{ ...MUCH, bytes: 100 * MIB }, undefined],
  [{ ...MUCH, bytes: 63 * MIB }, "less than 64 MiB free"],
  [{ ...MUCH, bytes: 100 * MIB }, "less than 64 MiB free"],
  [{ ...MUCH, bytes: 200 * MIB }, undefined],
  [{ ...MUCH, files: 10 }, "fewer than 1000 inodes free"],
  [{ ...MUCH, files: Number.POSITIVE_INFINITY }, undefined],
];

test("disk pressure begins below the threshold, and ends at twice the threshold", (t) => {
  let room = MUCH;
  const disk = new DiskPressure("/", () => room);
  for (const [free, reason] of ROWS) {
    room = free;
    t.is(disk.check(), reason, JSON.stringify(free));
  }
  t.notThrows(() => new DiskPressure("/").check());
});
