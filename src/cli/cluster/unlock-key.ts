import { setTimeout as sleep } from "node:timers/promises";
import { CAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { type Connection, hasStatus, TimeoutError } from "../../operations/connection.js";
import { recordAccess } from "../../operations/history/record-access.js";
import { currentCluster } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { formatUnlockKey } from "../../security/at-rest/unlock-key.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import type { Terminal } from "../terminal.js";
import { changeCluster } from "./change.js";
import { hasAutolock } from "./list.js";

/** The limit on polls until a follower has applied the change; five seconds in all is ample unless it is lagging badly. */
const MAX_TRIES = 50;
/** The interval between those polls, which is short because a healthy follower is only a round trip behind. */
const POLL_INTERVAL_MS = 100;

export const SAVE_UNLOCK_KEY = 'save the output of "tsctl unlock-key" before a manager restarts';

/** Implements `tsctl unlock-key`. */
export const unlockKey: Action = async (invocation) => {
  const { flags, settings, terminal } = invocation;
  const isQuiet = flags.quiet === true;
  const asJson = settings.format === "json";
  if (isQuiet && asJson) throw new UsageError("--quiet cannot be combined with --format json");
  const connection = await invocation.connect();
  let key: string;
  if (flags.rotate === true) {
    if (!hasAutolock(await currentCluster(connection))) throw noKey();
    key = await warnOfUnseenKey(terminal, rotateUnlockKey(connection));
    if (!isQuiet && !asJson) terminal.write("Successfully rotated manager unlock key.\n\n");
  } else {
    key = await fetchUnlockKey(connection);
  }
  printWarnings(terminal, await recordAccess(connection, { $case: "key", value: "unlock" }));
  if (asJson) printJson(invocation, { unlockKey: key });
  else terminal.write(isQuiet ? `${key}\n` : unlockAdvice(key));
};

/** Defines `tsctl unlock-key` and its flags. */
export const UNLOCK_KEY_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--rotate", "Rotate the unlock key").option("-q, --quiet", "Only display the key");
  },
  run: unlockKey,
};

async function rotateUnlockKey(connection: Connection): Promise<string> {
  const { after } = await changeCluster(connection, (spec) => spec, { managerUnlockKey: true });
  return fetchUnlockKey(connection, after.meta?.version?.index);
}

/** Waits for a step that makes or fetches a new unlock key. After a lost answer or Ctrl-C, the managers may need a key that nobody has seen. */
export async function warnOfUnseenKey<T>(terminal: Terminal, step: Promise<T>): Promise<T> {
  const interruption = new CommandError(
    'interrupted, but what was already requested may still take effect; to see whether it has, run "tsctl info"',
    ExitCode.interrupted,
  );
  let endListening = () => {};
  const interrupted = new Promise<never>((_, reject) => {
    endListening = terminal.onInterrupt(() => reject(interruption));
  });
  try {
    return await Promise.race([step, interrupted]);
  } catch (error) {
    if (error === interruption || error instanceof TimeoutError || hasStatus(error, Status.UNAVAILABLE))
      printWarnings(terminal, [
        `the cluster may have a new unlock key, and tsctl cannot show it, because the answer of the managers did not arrive; ${SAVE_UNLOCK_KEY}`,
      ]);
    throw error;
  } finally {
    endListening();
  }
}

/**
 * Returns the unlock key.
 * @param since the version of the cluster with which the key was made, since the manager that answers may be behind
 * @throws CommandError when autolock is off, so that there is no key
 */
export async function fetchUnlockKey(connection: Connection, since = 0): Promise<string> {
  for (let tries = 1; ; tries += 1) {
    const { unlockKey: bytes, version } = await connection.call(CAService.getUnlockKey, {});
    if ((version?.index ?? since) >= since) {
      if (bytes.length === 0) throw noKey();
      return formatUnlockKey(bytes);
    }
    if (tries === MAX_TRIES)
      throw new CommandError(
        'this manager has not yet received the latest changes from the leader; in a moment, run "tsctl unlock-key"',
      );
    await sleep(POLL_INTERVAL_MS);
  }
}

function noKey(): CommandError {
  return new CommandError('no unlock key is set; to enable autolock, run "tsctl update --autolock"');
}

/** Returns the advice on how to unlock a manager, in Docker's words. */
export function unlockAdvice(key: string): string {
  return `To unlock a swarm manager after it restarts, run the \`tsctl unlock\`
command and provide the following key:

    ${key}

Remember to store this key in a password manager, since without it you
will not be able to restart the manager.
`;
}
