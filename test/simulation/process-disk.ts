/** A simulated host's disk as one process sees it, with latency and faults. Operations of a dead process never complete. */
import type { Disk, DiskFile } from "../../src/raft/disk/disk.js";
import { type DiskOperation, FaultyDisk } from "../raft/disk/faulty-disk.js";
import type { MemoryDisk } from "../raft/disk/memory-disk.js";
import type { SimulatedProcess } from "./process-host.js";
import type { SeededRandom } from "./random.js";

/** How slow the disk of a host is now. */
export interface DiskLatency {
  /** The base latency of a sync. The actual latency is random, up to three times this. */
  syncMs: number;
}

/** The latency of operations that do not wait for the device. */
const QUICK_MS = 0.01;

export interface ProcessDisk extends Disk {
  /** Lets this many more mutating operations complete, then fails the power during the next one. */
  failPowerAfter(operations: number): void;
  /** The power fails now. */
  losePower(): void;
  /** The process ends now: what it has written stays. */
  kill(): void;
}

/** @param onPowerLoss called from within the operation during which the power fails */
export function processDisk(
  disk: MemoryDisk,
  process: SimulatedProcess,
  pace: DiskLatency,
  random: SeededRandom,
  onPowerLoss: () => void,
): ProcessDisk {
  const faults = {
    random: random.next,
    powerFailsAfter: undefined as number | undefined,
    delay: (operation: DiskOperation) =>
      process.whenDone(isSync(operation) ? pace.syncMs * random.between(0.3, 3) : QUICK_MS, () => undefined),
  };
  const faulty = new FaultyDisk(disk, faults);
  let isOver = false;
  const end = () => {
    if (isOver) return;
    isOver = true;
    onPowerLoss();
  };
  /** Runs an operation that never settles if the process has died. */
  const living = async <Result>(operation: () => Promise<Result>): Promise<Result> => {
    if (!process.isAlive) return never();
    try {
      const result = await operation();
      return process.isAlive ? result : never();
    } catch (error) {
      if (!faulty.isOver && process.isAlive) throw error;
      end();
      return never();
    }
  };
  const file = (of: DiskFile): DiskFile => ({
    name: of.name,
    size: () => living(() => of.size()),
    read: (offset, length) => living(() => of.read(offset, length)),
    write: (offset, bytes) => living(() => of.write(offset, bytes)),
    writeDurably: (offset, bytes) => living(() => of.writeDurably(offset, bytes)),
    sync: () => living(() => of.sync()),
    truncate: (sizeBytes) => living(() => of.truncate(sizeBytes)),
    close: () => living(() => of.close()),
  });
  return {
    list: () => living(() => faulty.list()),
    create: (name, sizeBytes) => living(async () => file(await faulty.create(name, sizeBytes))),
    open: (name) => living(async () => file(await faulty.open(name))),
    rename: (from, to) => living(() => faulty.rename(from, to)),
    remove: (name) => living(() => faulty.remove(name)),
    syncFolder: () => living(() => faulty.syncFolder()),
    failPowerAfter(operations) {
      faults.powerFailsAfter = faulty.changes + operations;
    },
    losePower() {
      isOver = true;
      faulty.losePower();
    },
    kill() {
      isOver = true;
      faulty.kill();
    },
  };
}

function isSync(operation: DiskOperation): boolean {
  return operation === "sync" || operation === "sync-folder" || operation === "write-durably";
}

/** Returns a new promise that never settles. A shared one would keep its waiters, and so every past simulation, from being garbage-collected. */
function never(): Promise<never> {
  return new Promise(() => undefined);
}
