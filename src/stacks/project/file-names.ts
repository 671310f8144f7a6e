/** Remembers the Compose files with which a project was last deployed, also after `tsctl down`. */
import { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import type { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import type { Connection } from "../../operations/connection.js";
import { readStackRecord } from "../../operations/stack-record.js";

export interface RecordedFiles {
  /** In the order of their merge. Paths count from the project's folder, so that they fit every checkout. */
  readonly files: readonly string[];
  /** The project's folder, if it was below the one in which `up` ran, as with `-f deploy/compose.yaml`. */
  readonly folder?: string | undefined;
}

/** @returns undefined if the last `up` was that of 0.6.0 or earlier @throws ClientError */
export async function readFileNames(connection: Connection, stack: string): Promise<RecordedFiles | undefined> {
  const { checkout } = (await readStackRecord(connection, stack)).record;
  if (!checkout?.files.length) return undefined;
  return { files: checkout.files.map(({ path }) => path), folder: checkout.folder || undefined };
}

export function withFileNames(record: StackRecord, { files, folder }: RecordedFiles): StackRecord {
  const checkout = DeployedCheckout.fromPartial({ ...record.checkout, files: files.map((path) => ({ path })), folder });
  return { ...record, checkout };
}
