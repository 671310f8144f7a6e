/**
 * Reads and writes the paths record: what `tsctl up` has decided about each path. It must last as long as the data,
 * so it is in the labels of a config that `tsctl down` does not remove.
 */
import { isDeepStrictEqual } from "node:util";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PATHS_LABEL, pathsConfigName } from "../../model/stacks/project-volumes.js";
import { jsonOf } from "../../model/text/decode.js";
import { type Connection, RpcError } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listConfigs } from "../../operations/objects.js";
import { retryOnConflict } from "../../operations/retry-on-conflict.js";
import { withSubject } from "../../rollout/checks/refusal.js";

/** What becomes of the content that git does not track. Each is also the name of a flag. */
export const DECISIONS = ["follow", "copy-once", "start-empty"] as const;
export type PathDecision = (typeof DECISIONS)[number];

/** Where a path is used in place: in a directory or file of a node, and not in a volume. */
export interface InPlace {
  /** Empty when several nodes have it, so that the user has to pin it. */
  readonly nodeId: string;
  readonly source: string;
  /**
   * Whether it is a pinned directory. What cannot be pinned keeps its tasks by a constraint.
   * It is false for a pinned file too, whose folder is not pinned.
   */
  readonly isPinned: boolean;
  /** Set when the user has retired its node without a backup of it, so that no restore is awaited. */
  readonly isGivenUp?: true | undefined;
}

/** A path of the project whose files are kept on one node. */
export interface RecordedPath {
  readonly name: string;
  readonly isFile: boolean;
  readonly decision?: PathDecision | undefined;
  /** Without it, the files are in a volume. */
  readonly inPlace?: InPlace | undefined;
  /** Set for a path outside of the project's folder that a takeover has left to the node. Its links are not resolved. */
  readonly isOfNode?: true | undefined;
  /** Set until a task is known to have run on its volume. Without it, a volume that is missing has been deleted. */
  readonly isUnused?: true | undefined;
}

/** The owners that files have in a folder of a node. */
export interface RecordedOwners {
  readonly nodeId: string;
  readonly directory: string;
  readonly files: readonly (readonly [path: string, uid: number, gid: number, mode: number])[];
}

export interface PathsRecord {
  readonly paths: readonly RecordedPath[];
  /** For each folder that was sent with files that git does not track, one of them. */
  readonly untracked?: Readonly<Record<string, string>>;
  /** For the archives, secrets and configs that have come from a node. */
  readonly owners?: Readonly<Record<string, RecordedOwners>>;
  /** The paths in place that belong to the application. */
  readonly kept?: readonly string[];
  /** For each mounted path, how often `up` has found or made a change on its node. */
  readonly edits?: Readonly<Record<string, number>>;
}

const NOTHING: PathsRecord = { paths: [] };
const NO_PATHS = JSON.stringify(NOTHING);
const EXPLANATION =
  'The labels of this config tell "tsctl up" where the data of a project is. Keep it with the data.\n';

export async function findPathsConfig(connection: Connection, stack: string): Promise<Config | undefined> {
  return (await listConfigs(connection, { names: [pathsConfigName(stack)] }))[0];
}

/** @throws ClientError */
export function pathsIn(config: Config | undefined): PathsRecord {
  if (!config) return NOTHING;
  const { name, labels } = config.spec!.annotations!;
  const found = jsonOf(labels[PATHS_LABEL] ?? "") as PathsRecord | undefined;
  if (Array.isArray(found?.paths)) return found;
  throw new ClientError(
    `config ${name} is damaged, so tsctl cannot tell where the project's data is; restore the label ${PATHS_LABEL} of that config, or remove the config, which discards the record of where each mounted path is stored`,
  );
}

/** Returns the text of a further label, which {@link writeLabel} has stored. */
export function labelIn(config: Config | undefined, label: string): string | undefined {
  return config?.spec?.annotations?.labels[label];
}

/**
 * Changes one label, and keeps the others. Creates the config if it is missing.
 * @param change gets the present text, and again after a concurrent write. Undefined means no label
 * @throws ClientError
 */
export async function writeLabel(
  connection: Connection,
  stack: string,
  label: string,
  change: (text: string | undefined) => string | undefined,
): Promise<void> {
  const name = pathsConfigName(stack);
  const write = async (config: Config | undefined): Promise<unknown> => {
    const text = change(labelIn(config, label));
    if (text === labelIn(config, label)) return;
    // A config without paths counts as damaged.
    const labels: Record<string, string> = { ...(config?.spec?.annotations?.labels ?? { [PATHS_LABEL]: NO_PATHS }) };
    if (text === undefined) delete labels[label];
    else labels[label] = text;
    const data = config?.spec?.data ?? Buffer.from(EXPLANATION);
    const spec = ConfigSpec.fromPartial({ annotations: { name, labels }, data });
    if (config) {
      const update = { configId: config.id, configVersion: config.meta?.version, spec };
      return withSubject(`config ${name}`, connection.call(ControlService.updateConfig, update));
    }
    return withSubject(`config ${name}`, connection.call(ControlService.createConfig, { spec })).catch(
      async (error: unknown) => {
        const other = error instanceof RpcError && (await findPathsConfig(connection, stack));
        if (!other) throw error;
        return write(other);
      },
    );
  };
  const reread = () => findPathsConfig(connection, stack);
  await retryOnConflict(`config ${name}`, await reread(), { write, reread });
}

/** Fails if another deployment has decided something since `before` was read. @throws ClientError */
export async function writePaths(
  connection: Connection,
  stack: string,
  before: Config | undefined,
  recorded: PathsRecord,
): Promise<void> {
  const wanted = JSON.stringify(recorded);
  if (isDeepStrictEqual(JSON.parse(wanted), pathsIn(before))) return;
  await writeLabel(connection, stack, PATHS_LABEL, (text = NO_PATHS) => {
    if (text === wanted || text === (labelIn(before, PATHS_LABEL) ?? NO_PATHS)) return wanted;
    throw new ClientError(`another deployment has just changed the mounted paths of ${stack}; run the command again`);
  });
}
