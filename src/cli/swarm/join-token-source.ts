import type { Command } from "commander";
import { JoinTokenError, parseJoinToken } from "../../security/pki/join-token.js";
import { CommandError, UsageError } from "../failure.js";
import { type FlagReader, nonEmpty } from "../flag-reader.js";
import type { Terminal } from "../terminal.js";
import { readBounded } from "../values/bounded-file.js";

/** The limit on what is read of a token file; a token has about a hundred bytes, and a wrong file must not be read whole. */
const MAX_FILE_BYTES = 4096;

/** Adds the two flags that give a join token. */
export function addJoinTokenFlags(command: Command): void {
  command
    .option("--token <token>", "Join token; visible to other users of this host, so prefer --token-file")
    .option("--token-file <path>", "Read the join token from a file, or - for standard input");
}

/** Reads and checks the token of --token or --token-file. @throws UsageError, CommandError; neither repeats the token */
export async function readJoinToken(flags: FlagReader, terminal: Terminal): Promise<string> {
  const text = flags.value("--token", nonEmpty);
  const path = flags.value("--token-file", nonEmpty);
  if (text !== undefined && path !== undefined) throw new UsageError("--token cannot be combined with --token-file");
  if (text !== undefined) return checkedJoinToken(text);
  if (path === undefined)
    throw new UsageError(
      '--token or --token-file is required; to get a token, log in to a manager and run "tsctl join-token worker"',
    );
  return checkedJoinToken(path === "-" ? await terminal.readSecret("Enter join token: ") : readTokenFile(path));
}

function readTokenFile(path: string): string {
  try {
    return readBounded(path, MAX_FILE_BYTES).toString();
  } catch (error) {
    throw new CommandError(`--token-file: cannot read ${path}: ${(error as Error).message}`);
  }
}

export function checkedJoinToken(text: string): string {
  const token = text.trim();
  try {
    parseJoinToken(token);
  } catch (error) {
    if (error instanceof JoinTokenError) throw new UsageError(error.message);
    throw error;
  }
  return token;
}
