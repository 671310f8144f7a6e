/**
 * Environment variables that take their values from secrets of the service. A specification has only the names: a container in labels. A process has no
 * labels, so it has entries of the same names in its environment. The module is pure.
 */
import { isUtf8 } from "node:buffer";
import type { ContainerSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ProcessSpec } from "../../api/generated/tswarm/v1/process.js";
import { containerLabel, type Label } from "../labels/label.js";
import { SECRETS_FOLDER } from "../process/process-rules.js";
import { readWorkload } from "../workload.js";

/** The name of the variable follows. */
export const SECRET_ENV_LABEL = "com.tswarm.secret-env.";

export const SECRET_ENV_LABELS: readonly Label[] = [
  containerLabel(SECRET_ENV_LABEL, "the secret from which the environment variable of this name takes its value", {
    form: "the name of a secret's file in /run/secrets",
    // Without its password, a server may admit everybody.
    restrictsAccess: true,
    reserves: /^(?:com\.)?tswarm[._-](?:secrets?[._-]?env|env[._-]?(?:from[._-]?)?secret)/i,
  }),
];

/** The names of secrets as the user has written them, by the names of their variables. */
export type SecretVariables = Readonly<Record<string, string>>;

/** Half of what Linux allows for one variable. */
const MAX_VALUE_KIB = 64;
const LINE_BREAKS = Buffer.from("\r\n");

export function secretVariablesOf(task: TaskSpec | undefined): SecretVariables {
  const workload = readWorkload(task);
  if (workload.kind === "other") return {};
  return workload.kind === "process" ? processVariables(workload.spec) : containerVariables(workload.spec);
}

export function hasSecretVariables(task: TaskSpec | undefined): boolean {
  return Object.keys(secretVariablesOf(task)).length > 0;
}

export function containerVariables({ labels }: Pick<ContainerSpec, "labels">): SecretVariables {
  const own = Object.entries(labels).filter(([label]) => label.startsWith(SECRET_ENV_LABEL));
  return Object.fromEntries(own.map(([label, source]) => [label.slice(SECRET_ENV_LABEL.length), source]));
}

export function processVariables({ env }: ProcessSpec): SecretVariables {
  const pairs = env.map((text) => /^([^=]*)=?(.*)/s.exec(text)!.slice(1));
  return containerVariables({ labels: Object.fromEntries(pairs) });
}

/** Returns a container's labels with these variables in place of its present ones. */
export function variableLabels(
  variables: SecretVariables,
  labels: ContainerSpec["labels"] = {},
): Record<string, string> {
  return Object.fromEntries([
    ...Object.entries(labels).filter(([label]) => !label.startsWith(SECRET_ENV_LABEL)),
    ...Object.entries(variables).map(([name, source]) => [SECRET_ENV_LABEL + name, source]),
  ]);
}

/** Returns a process's environment with these variables in place of its present ones. */
export function variableEntries(variables: SecretVariables, env: readonly string[]): string[] {
  const entries = Object.entries(variableLabels(variables)).map((pair) => pair.join("="));
  return [...env.filter((text) => !text.startsWith(SECRET_ENV_LABEL)), ...entries.sort()];
}

/** Finds the secret that a variable names. The file's name comes first: it stays the same in a stack, and when the secret is replaced. */
export function secretNamed(source: string, secrets: readonly SecretReference[]): SecretReference | undefined {
  return (
    secrets.find((one) => fileOf(one) === shortName(source)) ?? secrets.find(({ secretName }) => secretName === source)
  );
}

/** Explains why a variable of a task can get no value, whatever the secrets contain. */
export function variableProblem(name: string, source: string, task: TaskSpec | undefined): string | undefined {
  const { env, secrets } = readWorkload(task).settings;
  if (!/^[A-Za-z_][\w.-]*$/.test(name)) {
    return `${JSON.stringify(name)} is not the name of a variable; use letters, digits, _, . and -, and begin with a letter or _`;
  }
  if (env.some((text) => text.startsWith(`${name}=`))) {
    return `variable ${name} has both a secret and a value; remove the value (--env-rm, or environment in Compose)`;
  }
  if (secretNamed(source, secrets)) return undefined;
  const others = secrets.length > 0 ? `, or name one of ${secrets.map(fileOf).join(", ")}` : "";
  return `variable ${name} needs the secret ${JSON.stringify(source)}, which the service does not have; add it (--secret, --secret-add, or secrets in Compose)${others}`;
}

/** Explains why a variable cannot have a secret's data as its value. The text quotes nothing of the data. */
export function valueProblem(name: string, secretName: string, data: Uint8Array): string | undefined {
  const refuse = (reason: string): string =>
    `variable ${name} cannot be set from the secret ${secretName}, which ${reason}; read the secret's file instead`;
  if (data.length > MAX_VALUE_KIB * 1024) return refuse(`is larger than ${MAX_VALUE_KIB} KiB`);
  if (data.includes(0)) return refuse("contains a NUL byte");
  return isUtf8(data) ? undefined : refuse("is not UTF-8 text");
}

/** Returns the value for a secret's data: without the line breaks at its end, which editors and `echo` add. */
export function variableValue(data: Uint8Array): string {
  const length = data.findLastIndex((byte) => !LINE_BREAKS.includes(byte)) + 1;
  return Buffer.from(data).toString("utf8", 0, length);
}

function fileOf({ target }: SecretReference): string {
  return shortName(target?.value.name ?? "");
}

function shortName(path: string): string {
  return path.startsWith(`${SECRETS_FOLDER}/`) ? path.slice(SECRETS_FOLDER.length + 1) : path;
}
