/** The program that writes a manager's state for a backup to a target. Arguments: the state folder, the manager's control socket, and the file to write. */
import { dirname } from "node:path";
import type { ServiceError } from "@grpc/grpc-js";
import { logLine } from "../../log/log-line.js";
import { writeStateArchive } from "../../store/state-archive.js";
import { ManagerClient } from "../manager/manager-client.js";
import { TARGET_ARCHIVE_KEY } from "./target-backup.js";

/** The snapshot of a large cluster takes seconds; this also allows for a slow disk. */
const SNAPSHOT_TIMEOUT_MS = 300_000;

async function main([stateDir = "", socket = "", archive = ""]: readonly string[]): Promise<void> {
  const takeSnapshot = () =>
    new ManagerClient(socket, 0).takeSnapshot(SNAPSHOT_TIMEOUT_MS).catch(({ details }: ServiceError) => {
      throw new Error(
        `cannot back up the cluster's state, because the manager on this node could not write a Raft snapshot: ${details}`,
      );
    });
  await writeStateArchive({ stateDir, archive, key: TARGET_ARCHIVE_KEY, checkFolder: dirname(archive), takeSnapshot });
}

main(process.argv.slice(2)).catch((error: Error) => {
  process.stderr.write(`${logLine(error.message)}\n`);
  process.exitCode = 1;
});
