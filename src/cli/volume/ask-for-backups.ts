import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import { knownBackups } from "../../operations/backups/calls.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { CommandError } from "../failure.js";

/** Reads the state of backups for `volume ls` and `inspect`. It warns of a failure, lest backups seem absent. */
export async function askForBackups(
  connection: Connection,
): Promise<{ readonly overview: BackupOverview | undefined; readonly warnings: readonly string[] }> {
  try {
    return { overview: await knownBackups(connection), warnings: [] };
  } catch (error) {
    // tsctl's own errors, as that no cluster is chosen, are not about backups, and end the command anyway.
    if (!(error instanceof ClientError) || error instanceof CommandError) throw error;
    return {
      overview: undefined,
      warnings: [
        `this output leaves out the state of backups, because tsctl could not get that state from the manager; the error was "${error.message}"`,
      ],
    };
  }
}
