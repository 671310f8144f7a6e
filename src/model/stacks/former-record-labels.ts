/** Converts the labels in which 0.5.0 to 0.7.0 have stored the parts of a project's record. The module is pure. */
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import { type PathsRecord, StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { attempt } from "../../async/attempt.js";
import { EMPTY_RECORD, NO_PATHS } from "./stack-record.js";

export const PATHS_LABEL = "com.tswarm.project-paths";
export const VARIABLE_NAMES_LABEL = "com.tswarm.project-variables";
export const COMPOSE_FILES_LABEL = "com.tswarm.project-compose-files";
export const REPLICA_VOLUMES_LABEL = "com.tswarm.project-replica-volumes";
export const PULLS_LABEL = "com.tswarm.project-pulls";

type Labels = Readonly<Record<string, string | undefined>>;

interface FormerPaths extends Partial<Omit<PathsRecord, "owners" | "kept">> {
  readonly owners?: Readonly<Record<string, FormerOwners>>;
  readonly kept?: readonly string[];
}

interface FormerOwners {
  readonly nodeId: string;
  readonly directory: string;
  readonly files: readonly (readonly [path: string, uid: number, gid: number, mode: number])[];
}

/**
 * Reads the labels that say something else than the stored record. An earlier release has written those.
 * @throws Error if a label is damaged that tells where data is
 */
export function withFormerLabels(stored: StackRecord | undefined, labels: Labels): StackRecord {
  const expected = stored && formerLabelsOf(stored);
  const isNews = (label: string): boolean => !expected || labels[label] !== expected[label];
  let record = stored ?? EMPTY_RECORD;
  const take = (part: Parameters<typeof StackRecord.fromPartial>[0]): void => {
    record = StackRecord.fromPartial({ ...record, ...part });
  };
  if (isNews(PATHS_LABEL)) take({ paths: readPaths(labels[PATHS_LABEL] ?? "") });
  if (isNews(REPLICA_VOLUMES_LABEL)) {
    const services = JSON.parse(labels[REPLICA_VOLUMES_LABEL] ?? "[]") as readonly [string, readonly Mount[]][];
    take({ replicaVolumes: Object.fromEntries(services.map(([name, mounts]) => [name, { mounts: [...mounts] }])) });
  }
  // Nothing is lost with the other labels, so one that is damaged counts as absent.
  if (isNews(PULLS_LABEL)) attempt(() => take({ pulls: JSON.parse(labels[PULLS_LABEL] ?? "{}") }));
  const [names, files] = [labels[VARIABLE_NAMES_LABEL], labels[COMPOSE_FILES_LABEL]];
  if (names !== undefined && isNews(VARIABLE_NAMES_LABEL))
    take({ checkout: { ...record.checkout, variableNames: names.split(",").filter(Boolean) } });
  if (files !== undefined && isNews(COMPOSE_FILES_LABEL))
    attempt(() => take({ checkout: { ...record.checkout, ...readFiles(files) } }));
  return record;
}

function readPaths(text: string): Parameters<typeof PathsRecord.fromPartial>[0] {
  const { owners = {}, kept, ...same } = JSON.parse(text) as FormerPaths;
  if (!Array.isArray(same.paths)) throw new Error("the label has no list of paths");
  const converted = Object.entries(owners).map(([key, { files, ...place }]) => [
    key,
    { ...place, files: files.map(([path, uid, gid, mode]) => ({ path, uid, gid, mode })) },
  ]);
  return { ...same, owners: Object.fromEntries(converted), kept: kept && { names: kept } };
}

function readFiles(text: string): Pick<DeployedCheckout, "files" | "folder"> {
  const former = JSON.parse(text) as { readonly files: readonly string[]; readonly folder?: string };
  if (!former.files.every((path) => typeof path === "string")) throw new Error("the label has no list of files");
  const { files, folder } = DeployedCheckout.fromPartial({
    files: former.files.map((path) => ({ path })),
    folder: former.folder,
  });
  return { files, folder };
}

/** Returns the labels as 0.7.0 would have them. The text of each is the same before and after the record is encoded. */
export function formerLabelsOf(record: StackRecord): Labels {
  const { paths = NO_PATHS, checkout, replicaVolumes, pulls } = StackRecord.decode(StackRecord.encode(record).finish());
  const owners = Object.entries(paths.owners).map(([key, { files, ...place }]): [string, FormerOwners] => [
    key,
    { ...place, files: files.map(({ path, uid, gid, mode }) => [path, uid, gid, mode]) },
  ]);
  const volumes = Object.entries(replicaVolumes).map(([name, { mounts }]) => [name, mounts]);
  const files = checkout?.files.map(({ path }) => path) ?? [];
  return {
    [PATHS_LABEL]: JSON.stringify({ ...paths, owners: Object.fromEntries(owners), kept: paths.kept?.names }),
    [REPLICA_VOLUMES_LABEL]: volumes.length > 0 ? JSON.stringify(volumes) : undefined,
    [PULLS_LABEL]: Object.keys(pulls).length > 0 ? JSON.stringify(pulls) : undefined,
    [VARIABLE_NAMES_LABEL]: checkout?.variableNames.join(),
    [COMPOSE_FILES_LABEL]:
      files.length > 0 ? JSON.stringify({ files, folder: checkout?.folder || undefined }) : undefined,
  };
}
