/** Finds the paths of the project that services mount. */
import { posix } from "node:path";
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { cleanPath, hostPathOf, isWithin, overlaps } from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import type { Checkout } from "./checkout.js";
import { pathName, pathOfName } from "./names.js";

/** One mount of a path of the project by one service. */
export interface PathUse {
  readonly service: StackService;
  /** A bind mount, also if the file has a volume that binds the path. */
  readonly mount: Mount;
  /** The mount of that volume. */
  readonly bound?: Mount | undefined;
  /** In the checkout. It has no links, unless it is the node's. */
  readonly path: string;
  /** Whether it is outside of the project's folder and stays on its node, where others may write it. */
  readonly isOfNode?: boolean;
  /** See {@link pathName}. */
  readonly name: string;
}

export function isBelow(path: string, folder: string): boolean {
  return path !== folder && isWithin(path, folder);
}

/** What earlier deployments, or the containers of Compose, mean for a mount. */
export type MountPrecedent = (use: Omit<PathUse, "path">) => "stays-volume" | "stays-on-node" | undefined;

/** @param directory the project's folder as the files were loaded from it, which may be through a link */
export function findUses(
  stack: Stack,
  checkout: Checkout,
  directory: string,
  precedent?: MountPrecedent,
): { uses: PathUse[]; obstacles: string[] } {
  const obstacles: string[] = [];
  const read = (service: StackService, given: Mount): PathUse | [] => {
    const written = stack.projectPaths?.get(hostPathOf(given) ?? "");
    if (written === undefined) return [];
    const bound = given.type === MountType.BIND ? undefined : given;
    const mount = bound ? asBind(bound) : given;
    const isOfHome = /^~(?:\/|$)/.test(written);
    const name = isOfHome
      ? cleanPath(posix.join(written, bound?.volumeOptions?.subpath ?? ""))
      : pathName(mount.source, { directory, home: "" });
    const earlier = precedent?.({ service, mount, bound, name });
    if (earlier === "stays-volume") return [];
    const asWritten = pathOfName(name, checkout);
    // Its links stay unresolved, since programs such as certbot point them to other files later.
    if (earlier === "stays-on-node" && !overlaps(asWritten, checkout.directory) && containerOf(service.spec.task))
      return { service, mount, bound, path: asWritten, name, isOfNode: true };
    // A mount of "../x" may reach into the folder above, so links within that folder are allowed.
    const top = isOfHome ? checkout.home : checkout.real(posix.resolve(directory, /^(?:\.\.(?:\/|$))*/.exec(name)![0]));
    const path = checkout.real(mount.source);
    const kind = checkout.entry(path)?.kind;
    const problem = [
      !isWithin(path, top) &&
        `leads out of the project through a symbolic link, to ${path}; copy the files into the project`,
      kind === "link" && "is a broken symbolic link; repair the link",
      kind === "special" && "is a socket or a device, which cannot be sent to a node; mount its folder",
      !containerOf(service.spec.task) &&
        `cannot be sent to service ${service.name}, which is a process; use configs or a volume`,
    ].find(Boolean);
    if (!problem) return { service, mount, bound, path, name: pathName(path, checkout, isOfHome) };
    obstacles.push(`${name} ${problem}, or mount an absolute path of the node`);
    return [];
  };
  const uses = stack.services.flatMap((service) => mountsOf(service.spec).flatMap((mount) => read(service, mount)));
  return { uses, obstacles };
}

function asBind(bound: Mount): Mount {
  const { target, readonly, volumeOptions } = bound;
  const source = posix.join(hostPathOf(bound)!, volumeOptions?.subpath ?? "");
  return Mount.fromPartial({ type: MountType.BIND, source, target, readonly, bindOptions: { createmountpoint: true } });
}

/** Lists the paths inside a mounted folder that other mounts of the container cover, as a volume does node_modules. */
function coveredPaths({ service, mount, path }: PathUse): string[] {
  const target = cleanPath(mount.target);
  return mountsOf(service.spec)
    .filter((other) => isBelow(cleanPath(other.target), target))
    .map((other) => posix.join(path, posix.relative(target, other.target)));
}

export function shows(use: PathUse, path: string): boolean {
  return isWithin(path, use.path) && !coveredPaths(use).some((covered) => isWithin(path, covered));
}

/** Lists the paths that no container sees, although they are in a mounted folder. */
export function hiddenPaths(uses: readonly PathUse[]): string[] {
  return uses.flatMap(coveredPaths).filter((path) => !uses.some((use) => shows(use, path) || isWithin(use.path, path)));
}
