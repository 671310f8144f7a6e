/** Finds the mounted files of a checkout that differ from those that tasks were given. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { ConfigReference, SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import { partsOf, pathOfArchive, projectMounts } from "../../model/stacks/project-files.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { type PathRoots, pathName } from "./names.js";

type Reference = SecretReference | ConfigReference;

export interface DifferingPath {
  readonly name: string;
  /** Set for a mount: the parts of the checkout's archive, and the secrets that have the parts of the deployed one. */
  readonly archive?: { readonly parts: readonly Uint8Array[]; readonly secretIds: string[] };
}

/**
 * Lists the mounted paths, and the files of secrets and configs. What only one of the two mounts is an edit of the
 * Compose file, and is left out.
 * @param wanted a service of `stack`, whose folder has been planned
 */
export function differingFiles(
  wanted: ContainerSpec,
  running: ContainerSpec,
  stack: Stack,
  live: LiveObjects,
  roots: PathRoots,
): readonly DifferingPath[] {
  const targetOf = ({ target }: Reference) => (target?.$case === "file" ? target.value.name : undefined);
  const isAt = (one: Reference) => (other: Reference) => targetOf(one) === targetOf(other);
  const hasSecret = (one: SecretReference): boolean => {
    const own = running.secrets.find(isAt(one));
    // A secret that the checkout has not made stays as it is deployed.
    const isOfCheckout = stack.secrets.some(({ annotations }) => annotations?.name === one.secretName);
    return own !== undefined && (!isOfCheckout || live.currentSecrets.has(own.secretId));
  };
  const hasConfig = (one: ConfigReference): boolean => {
    const id = running.configs.find(isAt(one))?.configId;
    const data = stack.configs.find(({ annotations }) => annotations?.name === one.configName)?.data;
    return isDeepStrictEqual(live.configs.find((config) => config.id === id)?.spec?.data, data);
  };
  const archives = projectMounts(wanted).flatMap(({ readOnly, follow }) => readOnly ?? follow ?? []);
  const ofMounts = archives.flatMap((id): DifferingPath | [] => {
    const [parts, present] = [partsOf(id, wanted.secrets), partsOf(id, running.secrets)];
    if (present.length === 0 || (parts.length === present.length && parts.every(hasSecret))) return [];
    const data = parts.flatMap(({ secretName }) => stack.secrets.filter((spec) => nameOf({ spec }) === secretName));
    const name = pathOfArchive(present[0]!.target!.value.name);
    // The checkout has made no archive of a path that it lacks.
    if (name === undefined || data.length === 0) return [];
    return { name, archive: { parts: data.map((one) => one.data), secretIds: present.map((one) => one.secretId) } };
  });
  const ofPayloads = (stack.payloadSources ?? []).filter(({ kind, name }) =>
    kind === "secret"
      ? wanted.secrets.some((one) => one.secretName === name && running.secrets.some(isAt(one)) && !hasSecret(one))
      : wanted.configs.some((one) => one.configName === name && running.configs.some(isAt(one)) && !hasConfig(one)),
  );
  return [...ofMounts, ...ofPayloads.map(({ path }) => ({ name: pathName(path, roots) }))];
}
