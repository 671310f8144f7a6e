/** Reads and changes the secrets and configs that tasks find as files. */
import type { Command } from "commander";
import type { ConfigReference, FileTarget, SecretReference } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { parseWhole } from "../../values/amount.js";
import { splitPair } from "../../values/pair.js";
import { addMountFlags } from "./mounts.js";
import { type NamedValuesEdit, readNamedValues } from "./named-values.js";

/** A secret or a config as named on the command line. */
export interface FileFlag {
  /** The id, name or prefix of an id of the secret or config. */
  readonly source: string;
  /** The name of the file; undefined to use the name of the source. */
  readonly target: string | undefined;
  readonly uid: string;
  readonly gid: string;
  readonly mode: number;
}

/** The references to add, and the names or ids of those to remove. */
export interface FileEdit {
  readonly secrets: { readonly add: readonly SecretReference[]; readonly remove: readonly string[] };
  readonly configs: { readonly add: readonly ConfigReference[]; readonly remove: readonly string[] };
}

export interface Files {
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
}

/** The largest user or group id; chown(2) reserves the next one, (uid_t) -1. */
const MAX_ID = 2 ** 32 - 2;
const READ_BY_ALL = 0o444;
const KEYS: Readonly<Record<string, string>> = {
  source: "source",
  src: "source",
  target: "target",
  uid: "uid",
  gid: "gid",
  mode: "mode",
};

/** Adds the flags for secrets, configs and mounts to `create` or `update`. */
export function addFileFlags(command: Command, of: "create" | "update"): void {
  command.optionsGroup("Secrets, configs and mounts:");
  for (const [name, what] of [
    ["secret", "a secret in /run/secrets"],
    ["config", "a config in / (containers) or /run/configs (processes)"],
  ] as const) {
    const how = "NAME or source=NAME,target=FILE,uid=0,gid=0,mode=0444";
    if (of === "create") {
      command.option(`--${name} <${name}>`, `Mount ${what}: ${how} (repeatable)`, repeated);
    } else {
      command
        .option(`--${name}-add <${name}>`, `Mount ${what}, in the format of create's --${name} (repeatable)`, repeated)
        .option(`--${name}-rm <${name}>`, `Remove a ${name} (repeatable)`, repeated);
    }
  }
  const fromSecret = "an environment variable to the value of one of the service's secrets (repeatable)";
  command.option(`--secret-env${of === "create" ? "" : "-add"} <name=secret>`, `Set ${fromSecret}`, repeated);
  if (of === "update")
    command.option(
      "--secret-env-rm <name>",
      "Remove an environment variable that is set from a secret (repeatable)",
      repeated,
    );
  addMountFlags(command, of);
}

/** Reads the changes of the variables that take their values from secrets; undefined when there are none. @throws UsageError */
export function readSecretEnvEdit(flags: FlagReader): NamedValuesEdit | undefined {
  const adding = ["--secret-env", "--secret-env-add"];
  for (const flag of adding) {
    const wrong = flags.texts(flag).find((text) => !/^[^=]+=./.test(text));
    if (wrong !== undefined)
      throw new UsageError(`${flag}: "${wrong}" is not VARIABLE=SECRET, such as PASSWORD=db-password`);
  }
  const isAsked = [...adding, "--secret-env-rm"].some((flag) => flags.has(flag));
  return isAsked ? readNamedValues(flags, "--secret-env") : undefined;
}

/** Reads the secrets or configs that `create` or `update` gives to tasks. @throws UsageError */
export function readFilesToAdd(flags: FlagReader, kind: "secret" | "config", of: "create" | "update"): FileFlag[] {
  return flags.values(of === "create" ? `--${kind}` : `--${kind}-add`, parseFileFlag);
}

/** Reads the names or ids of the secrets or configs that `update` removes. @throws UsageError */
export function readFilesToRemove(flags: FlagReader, kind: "secret" | "config"): string[] {
  return flags.values(`--${kind}-rm`, nonEmpty);
}

/** Reads `NAME`, or `source=NAME,target=FILE,uid=0,gid=0,mode=0444`. @throws UsageError */
export function parseFileFlag(text: string, flag: string): FileFlag {
  const values = new Map<string, string>();
  for (const field of text.includes("=") ? text.split(",") : [`source=${text}`]) {
    const [name, value] = splitPair(field);
    const key = Object.hasOwn(KEYS, name) ? KEYS[name]! : undefined;
    if (key === undefined || value === undefined || value === "") {
      throw new UsageError(`${flag}: "${text}": "${field}" is not source=, target=, uid=, gid= or mode= with a value`);
    }
    if (values.has(key)) throw new UsageError(`${flag}: "${text}": ${key} is specified twice`);
    values.set(key, value);
  }
  const source = values.get("source");
  if (source === undefined || /[\s,]/.test(source))
    throw new UsageError(`${flag}: "${text}" has no source; add source=NAME`);
  return {
    source,
    target: values.get("target"),
    uid: idOf(values.get("uid"), `${flag} uid`),
    gid: idOf(values.get("gid"), `${flag} gid`),
    mode: modeOf(values.get("mode"), flag),
  };
}

/** Returns the file for a secret or config. @param name the name of the secret or config, which the file gets unless another was requested */
export function fileTarget({ target, uid, gid, mode }: FileFlag, name: string): { $case: "file"; value: FileTarget } {
  return { $case: "file", value: { name: target ?? name, uid, gid, mode } };
}

/** Changes the files. @throws UsageError when a file to remove does not exist */
export function editFiles(current: Files, edit: FileEdit | undefined): Files {
  if (!edit) return { secrets: current.secrets, configs: current.configs };
  return {
    secrets: editList(current.secrets, edit.secrets, "secret", ({ secretId, secretName }) => [secretName, secretId]),
    configs: editList(current.configs, edit.configs, "config", ({ configId, configName }) => [configName, configId]),
  };
}

/** Describes a file: `password → /run/secrets/pw, 0:0 0400`. */
export function fileText(name: string, file: FileTarget | undefined): string {
  if (!file) return name;
  const mode = file.mode.toString(8).padStart(4, "0");
  return `${name} as ${file.name}, owner ${file.uid || 0}:${file.gid || 0}, mode ${mode}`;
}

function editList<T extends { readonly target?: { readonly value: object } | undefined }>(
  current: readonly T[],
  { add, remove }: { readonly add: readonly T[]; readonly remove: readonly string[] },
  kind: string,
  namesOf: (one: T) => readonly string[],
): readonly T[] {
  for (const name of remove) {
    if (!current.some((one) => namesOf(one).includes(name))) {
      throw new UsageError(`--${kind}-rm: the service has no ${kind} ${name}`);
    }
  }
  const fileOf = ({ target }: T) => (target?.value as FileTarget | undefined)?.name;
  const replaced = (one: T) =>
    add.some((other) => namesOf(other)[1] === namesOf(one)[1] && fileOf(other) === fileOf(one));
  return [...current.filter((one) => !namesOf(one).some((name) => remove.includes(name)) && !replaced(one)), ...add];
}

function idOf(text: string | undefined, what: string): string {
  return text === undefined ? "0" : String(parseWhole(text, what, 0, MAX_ID));
}

/** Reads an octal mode, with or without a leading 0. */
function modeOf(text: string | undefined, flag: string): number {
  if (text === undefined) return READ_BY_ALL;
  if (!/^0?[0-7]{3}$/.test(text))
    throw new UsageError(`${flag} mode: "${text}" is not a file mode; use three octal digits, such as 0400`);
  return Number.parseInt(text, 8);
}
