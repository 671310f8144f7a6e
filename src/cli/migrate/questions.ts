/** Asks the user of a move for consent, and for the secrets that the host cannot read itself. */
import { FatalError } from "../../migrate/fatal-error.js";
import { ClientError } from "../../operations/failure.js";
import { checkedUnlockKey } from "../cluster/unlock.js";
import { CommandError, DECLINED, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { checkedJoinToken, readJoinToken } from "../swarm/join-token-source.js";

/** @throws CommandError unless the user agrees, or has done so with --yes */
export async function confirm({ flags, terminal }: Invocation): Promise<void> {
  if (flags.yes === true) return;
  if (!terminal.input.isTerminal)
    throw new UsageError(
      "nothing was changed, because there is no terminal to ask for confirmation; to go on without asking, add --yes",
    );
  terminal.writeError("Go on? [y/N] ");
  const { value: answer } = await terminal.input.bytes()[Symbol.asyncIterator]().next();
  if (!/^y(es)?$/i.test(String(answer).trim())) throw new CommandError(DECLINED);
}

/** Reads the token of --token-file at once, so that a wrong file is reported before anything changes; without the flag it asks when the token is needed. */
export async function tokenSource({ flags, terminal }: Invocation): Promise<() => Promise<string>> {
  if (flags.tokenFile !== undefined) {
    const token = await readJoinToken(new FlagReader(flags), terminal);
    return async () => token;
  }
  const where = 'run "docker swarm join-token -q manager" or "tsctl join-token -q manager" on a manager';
  return once(async () => {
    if (!terminal.input.isTerminal) {
      throw new FatalError(
        `a worker needs the manager join token to move, because the move uses the rights of a manager; ${where}; then pass the token to this command with --token-file`,
      );
    }
    terminal.writeError("Moving this worker needs the rights of a manager, and so the manager join token.\n");
    terminal.writeError("To print the token, run one of these commands on a manager:\n");
    terminal.writeError('"docker swarm join-token -q manager" or "tsctl join-token -q manager".\n');
    return checkedJoinToken(await terminal.readSecret("Enter manager join token: "));
  });
}

export function unlockKeySource({ terminal }: Invocation): () => Promise<string> {
  return once(async () =>
    checkedUnlockKey(await terminal.readSecret("Enter the unlock key of Docker's saved state: ")),
  );
}

/** A step that fails is repeated, but its question is not. */
function once(ask: () => Promise<string>): () => Promise<string> {
  let answer: Promise<string> | undefined;
  return () => {
    answer ??= ask().catch((error: unknown) => {
      throw error instanceof ClientError ? new FatalError(error.message) : error;
    });
    return answer;
  };
}
