/** Reads a stack's record, and writes it for the commands that submit no deployment. Any leader serves these calls. */
import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import type { Config } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { StackRecord } from "../api/generated/tswarm/v1/stack_records.js";
import { pathsConfigName } from "../model/stacks/project-volumes.js";
import { configWith, recordIn, versionOf } from "../model/stacks/record-config.js";
import type { RecordEdit, VersionedRecord } from "../model/stacks/stack-record.js";
import { type Connection, RpcError } from "./connection.js";
import { ClientError } from "./failure.js";
import { listConfigs } from "./objects.js";

/** Enough for a few concurrent writers. */
const MAX_TRIES = 10;

export class DamagedRecordError extends ClientError {}

export async function findRecordConfig(connection: Connection, stack: string): Promise<Config | undefined> {
  return (await listConfigs(connection, { names: [pathsConfigName(stack)] }))[0];
}

/** @throws ClientError, also if the record is damaged */
export async function readStackRecord(connection: Connection, stack: string): Promise<VersionedRecord> {
  const config = await findRecordConfig(connection, stack);
  return { record: intactRecord(config), version: versionOf(config) };
}

/**
 * Writes a record, unless the stored one has another version by now.
 * @returns the version afterwards; undefined if another client has come first
 * @throws ClientError
 */
export async function replaceStackRecord(
  connection: Connection,
  stack: string,
  { record, version }: VersionedRecord,
): Promise<number | undefined> {
  const config = await findRecordConfig(connection, stack);
  if (versionOf(config) !== version) return undefined;
  const spec = configWith(stack, config, record);
  if (!spec) return version;
  try {
    const written = await (config
      ? connection.call(ControlService.updateConfig, { configId: config.id, configVersion: config.meta?.version, spec })
      : connection.call(ControlService.createConfig, { spec }));
    return versionOf(written.config);
  } catch (error) {
    if (error instanceof RpcError && versionOf(await findRecordConfig(connection, stack)) !== version) return undefined;
    throw error;
  }
}

/** @param edit runs again after a concurrent write @throws ClientError, also if the record is damaged */
export async function changeStackRecord(connection: Connection, stack: string, edit: RecordEdit): Promise<void> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const { record, version } = await readStackRecord(connection, stack);
    if ((await replaceStackRecord(connection, stack, { record: edit(record), version })) !== undefined) return;
  }
  throw new ClientError(`other clients keep changing the record of ${stack}; try again when they have finished`);
}

function intactRecord(config: Config | undefined): StackRecord {
  const record = recordIn(config);
  if (record) return record;
  throw new DamagedRecordError(
    `config ${config!.spec!.annotations!.name} is damaged, so tsctl cannot tell where the stack's data is; restore the labels of that config, or remove the config, which discards the record of where each mounted path is stored and of the volumes that the replicas have used`,
  );
}
