import { readFile } from "node:fs/promises";
import { ClientError } from "../../operations/failure.js";
import { KeyFile } from "../../security/at-rest/key-file.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import { KeyFileError } from "../../security/at-rest/sealed-keys.js";
import { textFileAt } from "../../security/at-rest/text-file.js";
import { LogLockedError, parseUnlockKey } from "../../security/at-rest/unlock-key.js";
import { checkedUnlockKey } from "../cluster/unlock.js";
import { CommandError } from "../failure.js";
import { printMessage } from "../render/message.js";
import type { Terminal } from "../terminal.js";

/** A key ring without keys, with which whatever needs no key is still shown. */
const NO_KEYS: Pick<KeyRing, "get"> = { get: () => undefined };

/**
 * Opens the keys of a manager that does not run.
 * @param unlockKeyFile the file with the unlock key, for keys that are locked; "-" for standard input
 * @throws CommandError when the unlock key is malformed or wrong
 */
export async function openLogKeys(
  path: string,
  unlockKeyFile: string | undefined,
  terminal: Terminal,
): Promise<Pick<KeyRing, "get">> {
  const file = textFileAt(path);
  const say = (line: string) => printMessage(terminal, line);
  try {
    const state = await KeyFile.look(file);
    if (state === "missing") {
      say(`key file ${path} not found, so only unencrypted data is shown`);
      return NO_KEYS;
    }
    if (state === "sealed" && unlockKeyFile === undefined) {
      say(
        `${path} is locked by autolock, so only unencrypted data is shown; to see the encrypted data too, pass the unlock key with --unlock-key-file`,
      );
      return NO_KEYS;
    }
    const kek = state === "sealed" ? parseUnlockKey(await readUnlockKey(unlockKeyFile!, terminal)) : undefined;
    return await KeyFile.open({ file, kek });
  } catch (error) {
    if (error instanceof LogLockedError && error.reason === "unlock-key-wrong") {
      throw new CommandError(
        `${error.message}; use --unlock-key-file to pass the key that was valid when this manager last ran; to see the cluster's current key, run "tsctl unlock-key"`,
      );
    }
    if (error instanceof KeyFileError || error instanceof LogLockedError) throw new CommandError(error.message);
    if ((error as NodeJS.ErrnoException).code !== undefined) throw new CommandError((error as Error).message);
    throw error;
  }
}

async function readUnlockKey(path: string, terminal: Terminal): Promise<string> {
  if (path === "-") return checkedUnlockKey(await terminal.readSecret("Enter unlock key: "));
  try {
    return checkedUnlockKey((await readFile(path, "utf8")).trim());
  } catch (error) {
    if (error instanceof ClientError) throw error;
    throw new CommandError(`--unlock-key-file: ${(error as Error).message}`);
  }
}
