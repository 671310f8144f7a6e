/** Words what a node reports about a file system, for `tsctl why` and `tsctl doctor`. This module is pure. */
import type { FileSystem, FolderUsage } from "../../api/generated/tswarm/v1/host_report.js";
import { type FaultyDisk, isOfInodes, isPlainPath } from "../../model/nodes/disk-faults.js";
import { formatBytes } from "../../model/text/format.js";
import { quote } from "../../model/text/shell-quote.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { nameList } from "../../operations/name-list.js";

const CONTENTS = new Map([
  ["state", "the node's state"],
  ["engine", "containers"],
  ["images", "images"],
  ["cluster-images", "cluster images"],
  ["volumes", "volumes"],
]);
const FOLDERS = new Map([
  ...CONTENTS,
  ["images", "images and containers' files"],
  ["logs", "containers' logs"],
  ["build-cache", "the build cache"],
]);
/** A folder with a smaller share of what is used is not worth naming. */
const MIN_SHARE = 0.02;

/** Says what a file system holds, how much of it is free, and what takes the rest. */
export function diskDetails(disk: FileSystem): string {
  const { fault, holds, volumes } = disk;
  const contents = holds.flatMap((one) => CONTENTS.get(one) ?? []).join(", ") || nameList(volumes.map(volumeText));
  if (fault === "read-only")
    return `the disk holds ${contents}; the kernel stops writing to a file system after an error`;
  const [free, total, format] = isOfInodes(fault)
    ? [String(disk.freeInodes), disk.totalInodes, (count: number) => `${count} inodes`]
    : [formatBytes(disk.freeBytes), disk.totalBytes, formatBytes];
  const named = disk.largest.filter(({ amount }) => amount >= MIN_SHARE * usedOf(disk));
  const parts = named.map((folder) => `${folderText(folder)} (${format(folder.amount)})`);
  const rest = named.reduce((left, { amount }) => left - amount, usedOf(disk));
  if (disk.largest.length > 0 && rest >= MIN_SHARE * usedOf(disk)) parts.push(`other files (${format(rest)})`);
  const usage =
    parts.length > 0 ? `; the ${isOfInodes(fault) ? "inodes are" : "space is"} used by ${parts.join(", ")}` : "";
  return `the disk holds ${contents}; the disk has ${free} of ${format(total)} free${usage}`;
}

/** Returns the command that shows more of the cause on the host. It changes nothing. @param word quotes a path */
export function diskCommand(
  { path, fault }: FaultyDisk,
  disk: FileSystem | undefined,
  word: typeof quote = quote,
): string {
  if (fault === "read-only") return "dmesg -T --level=crit,err,warn | tail -n 20";
  const main = disk?.largest.find((folder) => folder.amount > usedOf(disk) / 2 && isPlainPath(folder.path));
  if (main?.holds === "images" && !isOfInodes(fault)) return "docker system df --verbose";
  return `du -xah${isOfInodes(fault) ? " --inodes" : ""} -d 3 ${word(main?.path ?? path)} | sort -h | tail -n 20`;
}

function usedOf({ fault, usedBytes, totalInodes, freeInodes }: FileSystem): number {
  return isOfInodes(fault) ? totalInodes - freeInodes : usedBytes;
}

function folderText({ path, holds, volume }: FolderUsage): string {
  return volume ? volumeText(volume) : (FOLDERS.get(holds) ?? path);
}

function volumeText(name: string): string {
  const directory = directoryOf(name);
  return directory ? `directory ${directory}` : `volume ${name}`;
}
