import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import { knownBackups } from "../../client/backups/calls.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";

/** Reads the state of backups for a command that shows volumes without it too, but must not let them look as if they had none. */
export async function askForBackups(
  connection: Connection,
): Promise<{ readonly overview: BackupOverview | undefined; readonly warnings: readonly string[] }> {
  try {
    return { overview: await knownBackups(connection), warnings: [] };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return { overview: undefined, warnings: [`the state of backups is unknown: ${error.message}`] };
  }
}
