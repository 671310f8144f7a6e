/** The target's end of a block run: writes the blocks that the source sends into the files of the staged volume. */
import { execFileSync } from "node:child_process";
import { type BigIntStats, closeSync, constants, fstatSync, ftruncateSync, lstatSync, renameSync } from "node:fs";
import type { BlockChannel, BlockRequest, TargetFile } from "./block-channel.js";
import { chunksOf, readSums } from "./block-sums.js";
import { atEntry, attempt, openSingleFile, writeAt } from "./volume-files.js";

const SECOND_NS = 1_000_000_000n;

/** Serves the source until it closes the channel. @throws ChannelClosed then */
export function receiveBlocks(channel: BlockChannel, volume: string): never {
  for (;;) {
    const request = channel.receive<BlockRequest>();
    if (request.kind !== "open")
      throw new Error(
        "the volume transfer failed, because the other node sent data without naming a file; report this as a bug",
      );
    const { path, size, known } = request;
    const isKnown = known !== undefined && attempt(() => reuse(volume, known, path)) === true;
    const open = (entry: Buffer) => openSingleFile(entry, constants.O_RDWR | constants.O_CREAT);
    const file = attempt(() => atEntry(volume, path, "make", open));
    if (file === undefined) {
      channel.send({ kind: "refused" });
      continue;
    }
    const sizeBefore = fstatSync(file).size;
    if (size !== sizeBefore) ftruncateSync(file, size);
    if (isKnown) channel.send({ kind: "known" });
    else sendSums(channel, file, Math.min(size, sizeBefore));
    receiveFile(channel, file);
    closeSync(file);
  }
}

/** Gives a copy the name that its file now has, as when PostgreSQL recycles a segment of its log. @returns whether the copy is as it was left */
function reuse(volume: string, known: TargetFile, path: string): boolean {
  return atEntry(volume, known.path, "fail", (from) => {
    if (stampOf(lstatSync(from, { bigint: true })) !== known.stamp) return false;
    if (path !== known.path) atEntry(volume, path, "make", (to) => renameSync(from, to));
    return true;
  });
}

function sendSums(channel: BlockChannel, file: number, bytes: number): void {
  channel.send({ kind: "sums", bytes });
  for (const range of chunksOf(bytes)) channel.write(readSums(file, range));
}

function receiveFile(channel: BlockChannel, file: number): void {
  let request = channel.receive<BlockRequest>();
  for (; request.kind === "write"; request = channel.receive<BlockRequest>()) {
    for (const [offset, length] of request.ranges) writeAt(file, channel.read(length), offset);
  }
  if (request.kind !== "close")
    throw new Error("the volume transfer failed, because the other node did not finish a file; report this as a bug");
  setModified(file, BigInt(request.modifiedNs));
  channel.send(stampOf(fstatSync(file, { bigint: true })));
}

/**
 * With the source's time, rsync takes the contents for complete. Node cannot set nanoseconds; touch(1) sets those of its
 * standard output. For "-", uutils would look for /dev/stdout, which the confinement lacks.
 */
function setModified(file: number, ns: bigint): void {
  if (fstatSync(file, { bigint: true }).mtimeNs === ns) return;
  const fraction = ((ns % SECOND_NS) + SECOND_NS) % SECOND_NS;
  const second = new Date(Number((ns - fraction) / SECOND_NS) * 1000).toISOString();
  const time = second.replace("T", " ").replace("000Z", String(fraction).padStart(9, "0"));
  execFileSync("touch", ["-c", "-m", "-d", time, "/proc/self/fd/1"], {
    env: { ...process.env, TZ: "UTC0" },
    stdio: ["ignore", file, "inherit"],
  });
}

function stampOf({ ino, size, mtimeNs, ctimeNs }: BigIntStats): string {
  return `${ino} ${size} ${mtimeNs} ${ctimeNs}`;
}
