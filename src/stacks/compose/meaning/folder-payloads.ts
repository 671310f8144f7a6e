/** Compose mounts the `file` of a secret or config, so it may be a folder. That becomes a read-only mount here too. */
import { Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { cleanPath } from "../../../model/volumes/volume-directories.js";
import type { Field } from "../field.js";
import { type MountContext, pathOf } from "../mounts.js";
import type { ProjectReader } from "../project.js";

/** Collects the folders among the secrets and configs of one service. */
export class FolderPayloads {
  readonly #mounts = new Map<string, Mount>();

  constructor(
    private readonly reader: ProjectReader,
    private readonly context: MountContext,
  ) {}

  /** A later entry for the same target replaces an earlier one. @returns whether `file` is a folder */
  takes(file: Field, target: string): boolean {
    this.#mounts.delete(target);
    if (!this.reader.namesFolder(file)) return false;
    const source = pathOf(file.text(), file, this.context);
    this.#mounts.set(target, Mount.fromPartial({ type: MountType.BIND, source, target, readonly: true }));
    return true;
  }

  /** An entry of `volumes` wins at its target. */
  addTo(mounts: readonly Mount[]): Mount[] {
    const isFree = ({ target }: Mount): boolean => !mounts.some((one) => cleanPath(one.target) === target);
    return [...mounts, ...[...this.#mounts.values()].filter(isFree)];
  }
}
