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
 * A script that prints the bytes below a path, their latest change and the path. `du --time` of uutils has only the time
 * of the folder itself. A file with several names takes its space once.
 */
const BYTES_AND_TIME = `usage=$(find "$1" -xdev -printf '%b %T@ %y %n %i\\n' | awk '
  $3 == "d" || $4 == 1 || !seen[$5]++ { blocks += $1 }
  NR == 1 || $2 > latest { latest = $2 }
  END { if (NR) printf "%.0f\\t%.0f", blocks * 512, int(latest) }') && printf '%s\\t%s\\0' "$usage" "$1"`;

/** Measures volumes. @returns the usage by name, without volumes that are remote, not mounted, or not measured in time */
export async function measureVolumes(
  volumes: readonly Volume[],
  limitMs: number,
): Promise<ReadonlyMap<string, VolumeUsage>> {
  const names = new Map(withDataHere(volumes).map((one) => [one.mountpoint, one.name]));
  const usage = new Map<string, VolumeUsage>();
  if (names.size === 0) return usage;
  const output = await runForEach([...names.keys()], limitMs, ["sh", "-c", BYTES_AND_TIME, "sh"]);
  for (const line of output.split("\0").slice(0, -1)) {
    const [, size, seconds, path = ""] = /^(\d+)\t(-?\d+)\t(.*)$/s.exec(line) ?? [];
    const name = names.get(path);
    if (name !== undefined) usage.set(name, { sizeBytes: Number(size), changedMs: Number(seconds) * 1000 });
  }
  return usage;
}

/** Returns the volumes whose files are at their mount points. */
export function withDataHere(volumes: readonly Volume[]): readonly Volume[] {
  const mountInfo = readFileSync("/proc/self/mountinfo", "utf8");
  return volumes.filter((one) => hasDataHere(one, mountInfo));
}

/** A volume with options shows its data only while the engine has it mounted. */
function hasDataHere(volume: Volume, mountInfo: string): boolean {
  if (volume.driver !== LOCAL_DRIVER) return false;
  if (Object.keys(volume.options).length === 0) return true;
  return volumeKind({ ...volume, labels: {} }) !== "remote" && mountState(mountInfo, volume.mountpoint) !== "none";
}

/** Returns what du(1) has printed within the limit. */
export function runDu(paths: readonly string[], limitMs: number, flags: readonly string[]): Promise<string> {
  return runForEach(paths, limitMs, ["du", "-0sx", ...flags, "--"]);
}

/**
 * Runs a command for each path, several at once, so that a large one does not use up the time of all the others. A
 * program that waits for a disk cannot be killed, so its end is not awaited after the limit.
 * @returns what they have printed
 */
async function runForEach(paths: readonly string[], limitMs: number, command: readonly string[]): Promise<string> {
  const child = spawn("timeout", ["--signal=KILL", String(limitMs / 1000), "xargs", "-0", "-n1", "-P4", ...command], {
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
