/**
 * Keeps the record of a takeover in a config, which is not the stack's, so that it outlives `tsctl down`. The record is
 * a label, since only those can be changed in one step.
 */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TakeoverRecord } from "../../api/generated/tswarm/v1/compose_projects.js";
import { attempt } from "../../async/attempt.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { listConfigs } from "../../client/objects.js";
import { stackOf } from "../../model/labels/stack-labels.js";

const LABEL = "com.tswarm.takeover";
const DATA = 'The label of this config tells "tsctl up" what it has taken over from docker compose.\n';

export interface StoredRecord {
  readonly record: TakeoverRecord;
  readonly config: Config;
}

const configName = (stack: string): string => `${stack}.takeover`;

/** @throws ClientError */
export async function readRecord(connection: Connection, stack: string): Promise<StoredRecord | undefined> {
  const [config] = await listConfigs(connection, { names: [configName(stack)] });
  const text = config?.spec?.annotations?.labels[LABEL];
  // A limited certificate can write the configs of its stack, and must not choose another's volumes.
  if (!config || text === undefined || stackOf(config) !== undefined) return undefined;
  const record = attempt(() => TakeoverRecord.fromPartial(JSON.parse(text) as TakeoverRecord));
  if (record?.nodeId && record.anonymousVolumes.every(({ mount }) => mount)) return { record, config };
  throw new ClientError(`the label ${LABEL} of config ${configName(stack)} is damaged: repair or remove the config`);
}

/** @throws ClientError, also when another client has written the record since `before` */
export async function writeRecord(
  connection: Connection,
  stack: string,
  record: TakeoverRecord,
  before: StoredRecord | undefined,
): Promise<StoredRecord> {
  const annotations = { name: configName(stack), labels: { [LABEL]: JSON.stringify(record) } };
  const spec = ConfigSpec.fromPartial({ annotations, data: before?.config.spec?.data ?? Buffer.from(DATA) });
  const { id: configId, meta } = before?.config ?? {};
  const { config } = await (configId
    ? connection.call(ControlService.updateConfig, { configId, configVersion: meta?.version, spec })
    : connection.call(ControlService.createConfig, { spec }));
  return { record, config: config! };
}
