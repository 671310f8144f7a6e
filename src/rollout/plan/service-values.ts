/** Lists the values of a service that a stale checkout could bring back. tsctl and the leader must agree on them. */

import { createHash } from "node:crypto";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ProjectValue_Kind as Kind, type ProjectValue } from "../../api/generated/tswarm/v1/replaced_values.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { variableName } from "../../model/secrets/variable-name.js";
import { isArchiveSecret } from "../../model/stacks/project-files.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { routeSecrets } from "./payload-versions.js";

export interface SecretContent {
  /** The name that all of its versions share. */
  readonly name: string;
  readonly data: Uint8Array;
}

/** Finds a secret of the stack. @param id absent for a route's, which has the newest version of its name */
export type FindSecret = (name: string, id?: string) => SecretContent | undefined;

export function shortDigest(value: string | Uint8Array): string {
  return createHash("sha256").update(value).digest("hex").slice(0, 16);
}

/** Returns what all values of the same thing share. */
export function placeOf({ kind, name, service }: ProjectValue): string {
  return `${kind} ${service} ${name}`;
}

export function isSameValue(one: ProjectValue, other: ProjectValue): boolean {
  return one.digest === other.digest && placeOf(one) === placeOf(other);
}

export function valuesOfService(spec: ServiceSpec, findSecret: FindSecret): readonly ProjectValue[] {
  const service = spec.annotations?.name ?? "";
  const projectValue = (kind: Kind, name: string, value: string | Uint8Array): ProjectValue => ({
    kind,
    name,
    service,
    digest: shortDigest(value),
  });
  const { env, secrets } = readWorkload(spec.task).settings;
  const { command = [], args = [] } = containerOf(spec.task) ?? {};
  const contents = [
    ...secrets.flatMap(({ secretName: name, secretId }) =>
      isArchiveSecret({ kind: "secret", name }) ? [] : (findSecret(name, secretId) ?? []),
    ),
    ...routeSecrets(stackOf({ spec }) ?? "", spec).flatMap((name) => findSecret(name) ?? []),
  ];
  return [
    ...env.map((entry) => projectValue(Kind.ENVIRONMENT, variableName(entry), entry)),
    ...contents.map(({ name, data }) => projectValue(Kind.SECRET, name, data)),
    ...(command.length + args.length > 0 ? [projectValue(Kind.COMMAND, "", JSON.stringify([command, args]))] : []),
  ];
}
