/**
 * What the agents of a transfer say to each other. The source opens a connection for each run, and begins it with a header:
 *
 *   the transfer's key (16 letters) | the purpose (1 letter) | the protocol of rsync, or of blocks/block-channel.ts
 *
 * The receiving rsync does not tell the sender of its errors: the sender may even succeed. So after each run the source asks for a report.
 */
import type { Readable, Writable } from "node:stream";
import type { TLSSocket } from "node:tls";
import { KEY_LENGTH } from "./move-marks.js";
import { TIMEOUT_SECONDS } from "./rsync-scripts.js";
import { pump } from "./stream-pump.js";

export const PURPOSES = {
  /** A run that completes the copy: the last one of the final pass. */
  lastRun: "L",
  otherRun: "O",
  /** A run that sends the changed blocks of large files. */
  blockRun: "B",
  report: "R",
} as const;
export type Purpose = (typeof PURPOSES)[keyof typeof PURPOSES];

/** How long the peer may take for a header or a report, and to close a connection after its run. */
export const PEER_TIMEOUT_MS = 15_000;
/** A report is padded to this length. */
const REPORT_BYTES = 2048;

export function writeHeader(socket: TLSSocket, key: string, purpose: Purpose): void {
  socket.write(key + purpose);
}

/** Reads the header. @returns undefined when the connection is not for this transfer */
export async function readHeader(socket: TLSSocket, key: string): Promise<Purpose | undefined> {
  const header = (await readBytes(socket, KEY_LENGTH + 1))?.toString("latin1");
  return Object.values(PURPOSES).find((purpose) => header === key + purpose);
}

/** How the receiving rsync has ended. */
export interface RunReport {
  readonly status: number;
  /** The message that says most; empty when there was none. */
  readonly message: string;
}

export function writeReport(socket: TLSSocket, { status, message }: RunReport): void {
  const report = Buffer.alloc(REPORT_BYTES, " ");
  report.write(`${status} ${message}`);
  socket.resume().end(report);
}

/** Reads a report. @returns undefined when none arrives */
export async function readReport(socket: TLSSocket): Promise<RunReport | undefined> {
  const text = (await readBytes(socket, REPORT_BYTES))?.toString().replace(/\p{Cc}/gu, " ") ?? "";
  const found = /^(\d+) (.*)$/s.exec(text);
  return found ? { status: Number(found[1]), message: found[2]!.trim() } : undefined;
}

/** Closes a connection on which nothing is sent or received for as long as rsync would wait. */
export function closeWhenSilent(socket: TLSSocket): void {
  socket.setTimeout(TIMEOUT_SECONDS * 1000, () => socket.destroy());
}

/**
 * Connects a script's standard streams to the peer. When one side ends, what the other still sends is dropped rather than refused, because a reset
 * would lose the last message, which says why.
 */
export function relay(socket: TLSSocket, input: Writable, output: Readable): void {
  pump(socket, input);
  pump(output, socket);
}

async function readBytes(socket: TLSSocket, count: number): Promise<Buffer | undefined> {
  const timer = setTimeout(() => socket.destroy(), PEER_TIMEOUT_MS);
  let bytes: Buffer | null = socket.read(count);
  while (bytes === null && !socket.destroyed) {
    await new Promise<void>((resolve) => {
      const wake = () => {
        socket.off("readable", wake).off("close", wake);
        resolve();
      };
      socket.on("readable", wake).on("close", wake);
    });
    bytes = socket.read(count);
  }
  clearTimeout(timer);
  return bytes?.length === count ? bytes : undefined;
}
