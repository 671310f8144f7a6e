/** Reads `volumes_from`: a service also has the mounts of others. */
import { type Mount, Mount_Type as Type } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { containerOf } from "../../../model/workload.js";
import type { StackService } from "../../stack.js";
import type { Field } from "../field.js";
import type { ComposeWarnings } from "../warnings.js";
import { withContainer } from "./changes.js";

/** A mount, and the service that lists it under `volumes`. */
interface OwnedMount {
  readonly mount: Mount;
  readonly owner: string;
}

const EDIT = "list the volumes under volumes:";

/** @param section the services in the file */
export function withVolumesFrom(
  services: readonly StackService[],
  section: Field,
  notes: ComposeWarnings,
): StackService[] {
  const known = new Map<string, readonly OwnedMount[]>();
  const borrowed = (field: Field): readonly OwnedMount[] => {
    const [name, mode] = field.text().split(":");
    const other = services.find((one) => one.name === name);
    const all = other ? mountsOf(other).filter(({ mount }) => mount.type !== Type.TMPFS) : [];
    if (!other) notes.refuse(field.wrong(`is no service of the project: ${EDIT}`));
    else if (all.length === 0) notes.refuse(field.wrong(`has no volumes in the file: ${EDIT} of ${name}`));
    else notes.warn(`volumes_from shares what the file lists for ${name}, and no further VOLUME of its image`);
    return all.map(({ mount, owner }) => ({ owner, mount: { ...mount, readonly: mount.readonly || mode === "ro" } }));
  };
  const mountsOf = ({ name, spec }: StackService): readonly OwnedMount[] => {
    if (!known.has(name)) {
      const own = (containerOf(spec.task)?.mounts ?? []).map((mount) => ({ mount, owner: name }));
      // This ends a cycle, which is reported as one of dependencies.
      known.set(name, own);
      const all = [...(section.child(name)!.get("volumes_from")?.list("orOne") ?? []).flatMap(borrowed), ...own];
      known.set(name, [...new Map(all.map((one) => [one.mount.target, one])).values()]);
    }
    return known.get(name)!;
  };
  return services.map((service) => {
    const all = mountsOf(service);
    const others = all.filter(({ owner }) => owner !== service.name);
    if (others.length === 0) return service;
    const mountOwners = Object.fromEntries(others.map(({ mount, owner }) => [mount.target, owner]));
    return { ...withContainer(service, { mounts: all.map(({ mount }) => mount) }), mountOwners };
  });
}
