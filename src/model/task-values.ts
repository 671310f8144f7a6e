/** Lists the parts of a task that may hold a password, so that a node and a recovered leader can compare them. The module is pure. */

import { createHash } from "node:crypto";
import type { TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { ProjectValue_Kind as Kind, type ProjectValue } from "../api/generated/tswarm/v1/replaced_values.js";
import { variableName } from "./secrets/variable-name.js";
import { isArchiveSecret } from "./stacks/project-files.js";
import { firstFew } from "./text/format.js";
import { containerOf, readWorkload } from "./workload.js";

const MAX_NAMED = 5;

/** A secret is named by its file in the task. Its value is its own name, which changes with each new content. */
export function taskValues(task: TaskSpec | undefined): readonly ProjectValue[] {
  const digested = (kind: Kind, name: string, text: string): ProjectValue => {
    return { kind, name, service: "", digest: createHash("sha256").update(text).digest("hex").slice(0, 16) };
  };
  const { env, secrets } = readWorkload(task).settings;
  const { command = [], args = [] } = containerOf(task) ?? {};
  return [
    ...env.map((entry) => digested(Kind.ENVIRONMENT, variableName(entry), entry)),
    ...secrets
      .filter(({ secretName: name }) => !isArchiveSecret({ kind: "secret", name }))
      .map(({ secretName, target }) => digested(Kind.SECRET, target?.value.name ?? "", secretName)),
    digested(Kind.COMMAND, "", JSON.stringify([command, args])),
  ];
}

/** Returns the digest that a list has in the place of a value. Of two entries of an environment, the last counts. */
export function digestAt(values: readonly ProjectValue[], { kind, name }: ProjectValue): string | undefined {
  return values.findLast((one) => one.kind === kind && one.name === name)?.digest;
}

export function valueNames(values: readonly ProjectValue[]): string {
  const nameOf = ({ kind, name }: ProjectValue): string =>
    kind === Kind.COMMAND ? "the command" : kind === Kind.SECRET ? `the secret ${name}` : name;
  return firstFew([...new Set(values.map(nameOf))], MAX_NAMED);
}
