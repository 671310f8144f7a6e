/** File references are the secrets and configs that a task gets as files. Texts are SwarmKit's. */
import type { TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { FileTarget } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { CONFIGS_FOLDER, fileTargetProblem, SECRETS_FOLDER } from "../../../model/process/process-rules.js";
import { readWorkload, type WorkloadSettings } from "../../../model/workload.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";

interface Reference {
  readonly kind: "secret" | "config";
  readonly id: string;
  readonly name: string;
  /** The file to create; undefined for a config that the runtime itself uses. */
  readonly file: FileTarget | undefined;
  readonly hasTarget: boolean;
}

/**
 * Validates a task's secret and config references, and their target files.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkFileReferences(task: TaskSpec): void {
  const { kind: runtime, settings } = readWorkload(task);
  const isProcess = runtime === "process";
  const targets = new Map<string, string>();
  for (const { kind, id, name, file, hasTarget } of referencesOf(settings)) {
    if (id === "" || name === "") throw invalidArgument(`malformed ${kind} reference`);
    if (!hasTarget) throw invalidArgument(`malformed ${kind} reference, no target provided`);
    if (!file) {
      if (isProcess)
        throw invalidArgument(
          `config ${name}: a service that runs processes can use a config only as a file, so give the config a target file`,
        );
      continue;
    }
    if (file.name === "") throw invalidArgument(`malformed file ${kind} reference, invalid target file name provided`);
    checkFile(name, kind, file);
    if (isProcess && file.mode > 0o777) {
      throw invalidArgument(`${kind} ${name}: the mode ${file.mode.toString(8)} must be at most 777`);
    }
    const folder = kind === "secret" ? SECRETS_FOLDER : isProcess ? CONFIGS_FOLDER : "";
    const path = file.name.startsWith("/") ? file.name : `${folder}/${file.name}`;
    const other = targets.get(path);
    if (other !== undefined) {
      throw invalidArgument(`${kind} references '${other}' and '${name}' have a conflicting target: '${file.name}'`);
    }
    targets.set(path, name);
  }
}

/**
 * Checks that the secrets and configs that a task refers to exist.
 * @throws StatusError (INVALID_ARGUMENT) when one does not exist, or has another name
 */
export function checkFilesExist(task: TaskSpec, read: StoreReader): void {
  const references = referencesOf(readWorkload(task).settings);
  for (const kind of ["secret", "config"] as const) {
    const missing = references
      .filter((one) => one.kind === kind && read.get(kind, one.id)?.spec?.annotations?.name !== one.name)
      .map(({ name }) => name);
    if (missing.length > 0) {
      throw invalidArgument(`${kind}${missing.length > 1 ? "s" : ""} not found: ${missing.join(", ")}`);
    }
  }
}

function referencesOf({ secrets, configs }: WorkloadSettings): readonly Reference[] {
  return [
    ...secrets.map(({ secretId, secretName, target }) => ({
      kind: "secret" as const,
      id: secretId,
      name: secretName,
      file: target?.value,
      hasTarget: target !== undefined,
    })),
    ...configs.map(({ configId, configName, target }) => ({
      kind: "config" as const,
      id: configId,
      name: configName,
      file: target?.$case === "file" ? target.value : undefined,
      hasTarget: target !== undefined,
    })),
  ];
}

function checkFile(name: string, kind: string, { name: target, uid, gid }: FileTarget): void {
  const why = fileTargetProblem(target);
  if (why !== undefined) throw invalidArgument(`${kind} ${name}: the target ${JSON.stringify(target)} ${why}`);
  for (const id of [uid, gid]) {
    if (id !== "" && !(/^\d{1,10}$/.test(id) && Number(id) < 2 ** 32 - 1)) {
      throw invalidArgument(`${kind} ${name}: ${JSON.stringify(id)} is not a numeric user or group ID`);
    }
  }
}
