/** Reads `volumes_from`: a service also has the mounts of others. */
import { posix } from "node:path";
import {
  type ConfigReference,
  type Mount,
  type SecretReference,
  Mount_Type as Type,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { containerOf } from "../../../model/workload.js";
import type { StackService } from "../../../rollout/stack.js";
import type { StackContext } from "../container.js";
import type { Field } from "../field.js";
import type { Payloads } from "../payloads.js";
import { withContainer } from "./changes.js";

/** What a container has at a path, and the service that lists it. */
interface OwnedMount {
  readonly path: string;
  readonly owner: string;
  /** Whether `volumes_from` passes it on. */
  readonly isShared: boolean;
  readonly mount?: Mount | undefined;
  readonly secret?: SecretReference;
  readonly config?: ConfigReference;
}

const EDIT = 'list the volumes under "volumes:"';

/** @param section the services in the file */
export function withVolumesFrom(
  services: readonly StackService[],
  section: Field,
  context: StackContext,
): StackService[] {
  const { notes } = context;
  const known = new Map<string, readonly OwnedMount[]>();
  const borrowed = (field: Field): readonly OwnedMount[] => {
    const [name, mode] = field.text().split(":");
    const other = services.find((one) => one.name === name);
    const all = other ? mountsOf(other).filter(({ isShared }) => isShared) : [];
    if (!other) notes.refuse(field.wrong(`is not a service of this project; ${EDIT}`));
    else if (!all.some(({ mount }) => mount))
      notes.refuse(field.wrong(`has no volumes in the Compose file; ${EDIT} of ${name}`));
    else
      notes.warn(
        `volumes_from shares only the volumes that the Compose file lists for ${name}; a VOLUME that only its image declares is not shared`,
      );
    return all.map(({ mount, ...one }) => ({
      ...one,
      mount: mount && { ...mount, readonly: mount.readonly || mode === "ro" },
    }));
  };
  const mountsOf = (service: StackService): readonly OwnedMount[] => {
    const { name } = service;
    if (!known.has(name)) {
      const own = ownMounts(service, context);
      // This ends a cycle, which is reported as one of dependencies.
      known.set(name, own);
      const all = [...(section.child(name)!.get("volumes_from")?.list("orOne") ?? []).flatMap(borrowed), ...own];
      known.set(name, [...new Map(all.map((one) => [one.path, one])).values()]);
    }
    return known.get(name)!;
  };
  return services.map((service) => {
    const all = mountsOf(service);
    const others = all.filter(({ owner }) => owner !== service.name);
    if (others.length === 0) return service;
    const mountOwners = Object.fromEntries(
      others.flatMap(({ mount, owner }) => (mount ? [[mount.target, owner]] : [])),
    );
    const mounts = all.flatMap(({ mount }) => mount ?? []);
    const secrets = all.flatMap(({ secret }) => secret ?? []);
    const configs = all.flatMap(({ config }) => config ?? []);
    return { ...withContainer(service, { mounts, secrets, configs }), mountOwners };
  });
}

function ownMounts({ name: owner, spec }: StackService, context: StackContext): readonly OwnedMount[] {
  const container = containerOf(spec.task);
  if (!container) return [];
  const fileOf = (
    target: ConfigReference["target"],
    name: string,
    folder: string,
    { mounted }: Payloads,
  ): OwnedMount =>
    target?.$case === "file"
      ? { owner, path: posix.resolve(folder, target.value.name), isShared: mounted.has(name) }
      : { owner, path: name, isShared: false };
  return [
    ...container.mounts.map((mount) => ({ mount, owner, path: mount.target, isShared: mount.type !== Type.TMPFS })),
    ...container.secrets.map((secret) => ({
      secret,
      ...fileOf(secret.target, secret.secretName, "/run/secrets", context.secrets),
    })),
    ...container.configs.map((config) => ({
      config,
      ...fileOf(config.target, config.configName, "/", context.configs),
    })),
  ];
}
