/** Remembers the Compose files with which a project was last deployed, also after `tsctl down`. */
import { COMPOSE_FILES_LABEL } from "../../model/stacks/project-volumes.js";
import { jsonOf } from "../../model/text/decode.js";
import type { Connection } from "../../operations/connection.js";
import { findPathsConfig, labelIn, writeLabel } from "./paths-record.js";

export interface RecordedFiles {
  /** In the order of their merge. Paths count from the project's folder, so that they fit every checkout. */
  readonly files: readonly string[];
  /** The project's folder, if it was below the one in which `up` ran, as with `-f deploy/compose.yaml`. */
  readonly folder?: string | undefined;
}

/** @returns undefined if the last `up` was that of 0.6.0 or earlier @throws ClientError */
export async function readFileNames(connection: Connection, stack: string): Promise<RecordedFiles | undefined> {
  const text = labelIn(await findPathsConfig(connection, stack), COMPOSE_FILES_LABEL);
  const { files, folder } = (jsonOf(text ?? "") ?? {}) as Partial<RecordedFiles>;
  if (!Array.isArray(files) || !files.every((file) => typeof file === "string")) return undefined;
  return { files, folder: typeof folder === "string" ? folder : undefined };
}

/** @throws ClientError */
export function rememberFileNames(connection: Connection, stack: string, recorded: RecordedFiles): Promise<void> {
  return writeLabel(connection, stack, COMPOSE_FILES_LABEL, () => JSON.stringify(recorded));
}
