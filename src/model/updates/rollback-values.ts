/** The values of a service that a rollback can keep while all else goes back. The module is pure. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import { HTTP_LABEL_PREFIX } from "../ingress/http-routes.js";
import { isSwitchedOff } from "../ingress/http-settings.js";
import { variableName } from "../secrets/variable-name.js";
import { isArchiveSecret } from "../stacks/project-files.js";
import { containerOf, processRuntime, readWorkload } from "../workload.js";
import { withLabels } from "./closed-ways.js";

export interface ServiceValue {
  /** A route's label counts if it names a password file. */
  readonly kind: "secret" | "label" | "variable" | "setting";
  readonly name: string;
  /** It serves for comparisons, and is never shown. */
  readonly content: string;
}

const COMMAND = "command";
const HEALTH_CHECK = "healthcheck";

/** Returns the values by their fields, such as "variable PASSWORD". */
export function valuesOf(spec: ServiceSpec | undefined): ReadonlyMap<string, ServiceValue> {
  const { env, secrets, healthcheck } = readWorkload(spec?.task).settings;
  const { command = [], args = [] } = containerOf(spec?.task) ?? {};
  const settings = { [COMMAND]: [...command, ...args], [HEALTH_CHECK]: healthcheck?.test ?? [] };
  const values: readonly ServiceValue[] = [
    ...secrets
      .filter(({ secretName }) => !isArchiveSecret({ kind: "secret", name: secretName }))
      .map((secret) => ({ kind: "secret" as const, name: fileOf(secret), content: secret.secretId })),
    ...Object.entries(spec?.annotations?.labels ?? {})
      .filter(
        ([name, text]) => name.startsWith(HTTP_LABEL_PREFIX) && name.endsWith(".basic-auth") && !isSwitchedOff(text),
      )
      .map(([name, content]) => ({ kind: "label" as const, name, content })),
    ...env.map((content) => ({ kind: "variable" as const, name: variableName(content), content })),
    ...Object.entries(settings)
      .filter(([, words]) => words.length > 0)
      .map(([name, words]) => ({ kind: "setting" as const, name, content: JSON.stringify(words) })),
  ];
  return new Map(values.map((value) => [`${value.kind} ${value.name}`, value]));
}

/** Gives a specification one value of another. Both must have it. */
export function withValueOf(source: ServiceSpec, spec: ServiceSpec, { kind, name }: ServiceValue): ServiceSpec {
  if (kind === "label") return withLabels(spec, { [name]: source.annotations!.labels[name] });
  const workload = readWorkload(spec.task);
  if (workload.kind === "other") return spec;
  const [from, own] = [readWorkload(source.task).settings, workload.settings];
  const exchanged = <T>(list: readonly T[], others: readonly T[], nameOf: (one: T) => string): T[] =>
    list.map((one) => (nameOf(one) === name ? others.findLast((other) => nameOf(other) === name)! : one));
  const { command = [], args = [] } = containerOf(source.task) ?? {};
  const changed = {
    ...(kind === "secret" && { secrets: exchanged(own.secrets, from.secrets, fileOf) }),
    ...(kind === "variable" && { env: exchanged(own.env, from.env, variableName) }),
    ...(kind === "setting" && name === COMMAND && { command, args }),
    ...(kind === "setting" && name === HEALTH_CHECK && { healthcheck: from.healthcheck }),
  };
  const runtime =
    workload.kind === "process"
      ? processRuntime({ ...workload.spec, ...changed })
      : { $case: "container" as const, value: { ...workload.spec, ...changed } };
  return { ...spec, task: { ...spec.task!, runtime } };
}

function fileOf({ target, secretName }: SecretReference): string {
  return target?.value.name ?? secretName;
}
