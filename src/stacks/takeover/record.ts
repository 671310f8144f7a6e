/** Stores the record of a takeover in a config, so that a later command can continue or undo it. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { TakeoverRecord } from "../../api/generated/tswarm/v1/compose_projects.js";
import { TAKEOVER_LABEL, takeoverConfigName, takeoverIn } from "../../model/stacks/takeover-record.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listConfigs } from "../../operations/objects.js";

const DATA = 'The label of this config tells "tsctl up" what it has taken over from docker compose.\n';

export interface StoredRecord {
  readonly record: TakeoverRecord;
  readonly config: Config;
}

/** @throws ClientError */
export async function readRecord(connection: Connection, stack: string): Promise<StoredRecord | undefined> {
  const [config] = await listConfigs(connection, { names: [takeoverConfigName(stack)] });
  const record = takeoverIn(config);
  if (record !== "damaged") return record && { record, config: config! };
  throw new ClientError(
    `the label ${TAKEOVER_LABEL} of config ${takeoverConfigName(stack)} is damaged, so tsctl cannot tell how far the takeover from Docker Compose has got; repair or remove the config`,
  );
}

export function recordSpec(stack: string, record: TakeoverRecord, data: Buffer = Buffer.from(DATA)): ConfigSpec {
  const annotations = { name: takeoverConfigName(stack), labels: { [TAKEOVER_LABEL]: JSON.stringify(record) } };
  return ConfigSpec.fromPartial({ annotations, data });
}

/** @throws ClientError, also when another client has written the record since `before` */
export async function writeRecord(
  connection: Connection,
  stack: string,
  record: TakeoverRecord,
  before: StoredRecord | undefined,
): Promise<StoredRecord> {
  const spec = recordSpec(stack, record, before?.config.spec?.data);
  const { id: configId, meta } = before?.config ?? {};
  const { config } = await (configId
    ? connection.call(ControlService.updateConfig, { configId, configVersion: meta?.version, spec })
    : connection.call(ControlService.createConfig, { spec }));
  return { record, config: config! };
}
