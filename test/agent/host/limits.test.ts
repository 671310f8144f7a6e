/** Tests when a disk counts as low, full or read-only, and a late timer as a pause. */
import test from "ava";
import { pausedMs } from "../../../src/agent/host/pause-watch.js";
import { isReadOnly } from "../../../src/agent/host/read-only.js";
import { mountOf, parseMounts } from "../../../src/host/mount-table.js";
import { type DiskFault, spaceFault } from "../../../src/model/nodes/disk-faults.js";

const GIB = 2 ** 30;

function disk(totalGiB: number, freeGiB: number, totalInodes = 0, freeInodes = 0) {
  return { usedBytes: (totalGiB - freeGiB) * GIB, freeBytes: freeGiB * GIB, totalInodes, freeInodes };
}

test("a fault begins below its limit, and ends well above it", (t) => {
  const steps = [
    [4.1, undefined],
    [3.9, "low-space"],
    [4.9, "low-space"],
    [0.06, "no-space"],
    [0.12, "no-space"],
    [0.13, "low-space"],
    [5.1, undefined],
  ] as const;
  let fault: DiskFault | undefined;
  for (const [freeGiB, expected] of steps) {
    fault = spaceFault(disk(40, freeGiB), fault);
    t.is(fault, expected, `${freeGiB} GiB`);
  }
});

test("the limits suit large disks, small disks, and those that count nothing", (t) => {
  for (const fine of [disk(250, 11), disk(0.001, 0.0005, 100, 50), disk(0, 0)]) t.is(spaceFault(fine), undefined);
  t.is(spaceFault(disk(40, 20, 2e6, 90_000)), "low-inodes");
  t.is(spaceFault(disk(40, 1, 2e6, 900)), "no-inodes");
});

test("the read-only mounts of a systemd unit are no read-only disk", (t) => {
  const mounts = parseMounts(`20 1 8:1 / / ro,relatime shared:1 master:2 - ext4 /dev/sda1 rw,errors=remount-ro
21 20 8:1 /var/lib/swarmd /var/lib/swarmd rw - ext4 /dev/sda1 rw,errors=remount-ro
22 20 8:2 / /srv/old\\040disk rw - ext4 /dev/sda2 ro
23 20 0:30 / /srv/new rw - autofs systemd-1 rw
24 23 8:3 / /srv/new rw - ext4 /dev/sda3 rw,emergency_ro
`);
  const found = ["/var/lib/swarmd", "/srv/newer", "/srv/old disk/db", "/srv/new"].map((path) => mountOf(path, mounts)!);
  t.deepEqual(
    found.map((mount) => `${mount.point} ${isReadOnly(mount, "6.15.0")}`),
    ["/ false", "/ false", "/srv/old disk true", "/srv/new true"],
  );
});

test("a late timer is a pause, unless the agent itself may have delayed it", (t) => {
  t.is(pausedMs({ elapsedMs: 6000, activeMs: 10 }), 0);
  t.is(pausedMs({ elapsedMs: 8000, activeMs: 10 }), 6000);
  t.is(pausedMs({ elapsedMs: 12_000, activeMs: 11_000 }), 0);
  t.is(pausedMs({ elapsedMs: 30_000, activeMs: 29_000 }), 28_000);
});
