/** Where `tsctl net capture` writes. */
import { constants, type FileHandle, open, unlink } from "node:fs/promises";
import { isatty } from "node:tty";
import { getSystemErrorMap } from "node:util";
import { CommandError, UsageError } from "../../failure.js";
import type { Terminal } from "../../terminal.js";

export interface CaptureFile {
  /** @returns false when the reader of a named pipe has closed it @throws CommandError */
  write(data: Buffer): Promise<boolean>;
  close(): Promise<void>;
}

export const NOT_TO_A_TERMINAL =
  "a capture is binary, and cannot be shown on a terminal; write it to a file with -o FILE, or pipe it to wireshark -k -i -";
const PRIVATE = 0o600;

/** tsctl exits when the reader of standard output closes it. */
export function standardOutput(terminal: Terminal): CaptureFile {
  return { write: (data) => terminal.pass(data, "output").then(() => true), close: async () => {} };
}

/**
 * Opens a file or a named pipe. Until the first write an existing file keeps its content, and a new one is removed
 * again at the end.
 * @throws CommandError
 */
export async function openCaptureFile(path: string): Promise<CaptureFile> {
  const fail = (error: NodeJS.ErrnoException): never => {
    const reason = getSystemErrorMap().get(error.errno ?? 0)?.[1] ?? error.message;
    throw new CommandError(`cannot write ${path}: ${reason}`);
  };
  const created = await open(path, "wx", PRIVATE).catch((error) => (error.code === "EEXIST" ? undefined : fail(error)));
  const file: FileHandle = created ?? (await open(path, constants.O_WRONLY | constants.O_NOCTTY).catch(fail));
  if (isatty(file.fd)) {
    await file.close();
    throw new UsageError(NOT_TO_A_TERMINAL);
  }
  const isReplaced = !created && (await file.stat()).isFile();
  let written = 0;
  return {
    async write(data) {
      try {
        if (written === 0 && isReplaced) await file.chmod(PRIVATE).then(() => file.truncate());
        await file.writeFile(data);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EPIPE") return false;
        // A full disk leaves a part of a record, which readers take for damage. Pipes and devices cannot be cut.
        if (written > 0) await file.truncate(written).catch(() => {});
        fail(error as Error);
      }
      written += data.length;
      return true;
    },
    async close() {
      await file.close().catch(fail);
      if (created && written === 0) await unlink(path).catch(fail);
    },
  };
}
