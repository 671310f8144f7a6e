/** Measures how much space volumes take, and when they last changed. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { mountState } from "../../../netns/mount-point.js";
import { within } from "../../async/timeout.js";
import { volumeKind } from "../../model/volumes/volume-use.js";
import { SETUP_PATH } from "../shell.js";
import { LOCAL_DRIVER, type Volume } from "./contract.js";

export interface VolumeUsage {
  readonly sizeBytes: number;
  /** The latest modification time of any file or folder, in milliseconds since 1970. */
  readonly changedMs: number;
}

/**
 * Each volume gets a du(1) of its own, because one du counts a file with several links only for its first argument. Several run at once, so that a
 * large volume does not use up the time of all the others.
 */
const MEASURE = "xargs -0 -n1 -P4 du -0sx".split(" ");
const BYTES_AND_TIME = ["-B1", "--time", "--time-style=+%s"];

/** Measures volumes. @returns the usage by name, without volumes that are remote, not mounted, or not measured in time */
export async function measureVolumes(
  volumes: readonly Volume[],
  limitMs: number,
): Promise<ReadonlyMap<string, VolumeUsage>> {
  const mountInfo = readFileSync("/proc/self/mountinfo", "utf8");
  const names = new Map(volumes.filter((one) => hasDataHere(one, mountInfo)).map((one) => [one.mountpoint, one.name]));
  const usage = new Map<string, VolumeUsage>();
  if (names.size === 0) return usage;
  for (const line of (await runDu([...names.keys()], limitMs, BYTES_AND_TIME)).split("\0").slice(0, -1)) {
    const [, size, seconds, path = ""] = /^(\d+)\t(-?\d+)\t(.*)$/s.exec(line) ?? [];
    const name = names.get(path);
    if (name !== undefined) usage.set(name, { sizeBytes: Number(size), changedMs: Number(seconds) * 1000 });
  }
  return usage;
}

/** A volume with options shows its data only while the engine has it mounted. */
function hasDataHere(volume: Volume, mountInfo: string): boolean {
  if (volume.driver !== LOCAL_DRIVER) return false;
  if (Object.keys(volume.options).length === 0) return true;
  return volumeKind({ ...volume, labels: {} }) !== "remote" && mountState(mountInfo, volume.mountpoint) !== "none";
}

/** Returns what du has printed within the limit. A du that waits for a disk cannot be killed, so its end is not awaited then. */
export async function runDu(paths: readonly string[], limitMs: number, flags: readonly string[]): Promise<string> {
  const child = spawn("timeout", ["--signal=KILL", String(limitMs / 1000), ...MEASURE, ...flags, "--"], {
    env: { PATH: SETUP_PATH },
    stdio: ["pipe", "pipe", "ignore"],
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (part: string) => {
    output += part;
  });
  // The pipe breaks when the time is up before all paths are read.
  child.stdin.on("error", () => undefined).end(paths.join("\0"));
  await within(limitMs, new Promise((ended, fail) => child.on("close", ended).on("error", fail)));
  return output;
}
