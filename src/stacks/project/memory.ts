/**
 * Keeps what was decided about a project's paths. It has to last as long as the data, so it is in the labels of a
 * config that does not belong to the stack.
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { listConfigs } from "../../client/objects.js";
import { jsonOf } from "../../model/text/decode.js";
import { withSubject } from "../deploy/refusal.js";

/** What becomes of the content that git does not track. Each is also the name of a flag. */
export const DECISIONS = ["follow", "copy-once", "start-empty"] as const;
export type Decision = (typeof DECISIONS)[number];

/** A path on a node. */
export interface InPlace {
  /** Empty when several nodes have it, so that the user has to pin it. */
  readonly nodeId: string;
  readonly source: string;
  /** What cannot be pinned, such as a file, keeps its tasks by a constraint. */
  readonly isPinned: boolean;
}

/** A path of the project whose files are kept on one node. */
export interface KeptPath {
  readonly name: string;
  readonly isFile: boolean;
  readonly decision?: Decision | undefined;
  /** Without it, the files are in a volume. */
  readonly inPlace?: InPlace | undefined;
}

export interface Memory {
  readonly paths: readonly KeptPath[];
  /** For each folder that was sent with files that git does not track, one of them. */
  readonly untracked?: Readonly<Record<string, string>>;
}

const LABEL = "com.tswarm.project-paths";
const NOTHING: Memory = { paths: [] };
const EXPLANATION =
  'The label of this config tells "tsctl up" where the data of a project is. Keep it with the data.\n';

function configName(stack: string): string {
  return `${stack.length > 50 ? createHash("sha256").update(stack).digest("hex").slice(0, 50) : stack}.project-paths`;
}

export async function findMemory(connection: Connection, stack: string): Promise<Config | undefined> {
  return (await listConfigs(connection, { names: [configName(stack)] }))[0];
}

/** @throws ClientError */
export function memoryIn(config: Config | undefined): Memory {
  if (!config) return NOTHING;
  const { name, labels } = config.spec!.annotations!;
  const found = jsonOf(labels[LABEL] ?? "") as Memory | undefined;
  if (Array.isArray(found?.paths)) return found;
  throw new ClientError(`config ${name} does not say where the project's data is: restore its label, or remove it`);
}

/** Fails if another deployment has decided something since `before` was read. @throws ClientError */
export async function writeMemory(
  connection: Connection,
  stack: string,
  before: Config | undefined,
  memory: Memory,
): Promise<void> {
  const text = JSON.stringify(memory);
  if (isDeepStrictEqual(JSON.parse(text), memoryIn(before))) return;
  const name = configName(stack);
  const data = before?.spec?.data ?? Buffer.from(EXPLANATION);
  const spec = ConfigSpec.fromPartial({ annotations: { name, labels: { [LABEL]: text } }, data });
  const written: Promise<unknown> = before
    ? connection.call(ControlService.updateConfig, { configId: before.id, configVersion: before.meta?.version, spec })
    : connection.call(ControlService.createConfig, { spec });
  await withSubject(`config ${name}`, written);
}
