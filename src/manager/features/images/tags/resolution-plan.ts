/** Decides which tags of a specification are resolved, and which keep what is recorded for them. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec, ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { ResolveImages, type ServiceWrite } from "../../../../api/generated/tswarm/v1/service_images.js";
import { isClusterImage } from "../../../../model/images/cluster-images.js";
import { familiarText, parseImage, withDefaultTag } from "../../../../model/images/image-reference.js";
import {
  asWritten,
  type ImageRecord,
  type ImageRecords,
  namedImages,
  recordsOf,
} from "../../../../model/images/service-images.js";
import { PULL_LABEL } from "../../../../model/labels/spec-labels.js";
import { containerMeaning } from "../../../../model/task-meaning.js";
import { containerOf } from "../../../../model/workload.js";

export type ResolveOptions = Pick<ServiceWrite, "resolve" | "restoredSpecVersion" | "isRestart"> & {
  readonly restoredSpec?: ServiceSpec | undefined;
};

export const DEFAULT_RESOLVE: ResolveOptions = { resolve: ResolveImages.WHEN_NEW };

/** A tag to resolve. */
export interface TagLookUp {
  /** The tag as the specification has it. */
  readonly written: string;
  /** The tag in its usual form, such as "nginx:latest". */
  readonly tag: string;
  /** The service's pull policy; empty for the default. */
  readonly policy: string;
  /** Whether only the nodes' own images are asked for. */
  readonly isLocalOnly: boolean;
  /** The credentials for the tag's registry; empty for none. */
  readonly registryAuth: string;
  /** The tag with the digest that the service has for it, whoever has pinned it; empty for none. */
  readonly pinned: string;
  /** Whether the service has this tag already, and is not forced: its tasks then stay unless the image is another. */
  readonly isRefresh: boolean;
  readonly record: ImageRecord | undefined;
}

export interface ResolutionPlan {
  readonly kept: ImageRecords;
  readonly lookUps: readonly TagLookUp[];
}

/**
 * Plans a write.
 * @param written the new specification, without records and with the credentials that the service will have
 * @param stored undefined for a new service
 */
export function planResolution(
  written: ServiceSpec,
  stored: Service | undefined,
  options: ResolveOptions,
): ResolutionPlan {
  const kept = new Map<string, ImageRecord>();
  const lookUps: TagLookUp[] = [];
  const container = containerOf(written.task);
  if (!container) return { kept, lookUps };
  const restored = options.restoredSpecVersion;
  if (restored) {
    const isPrevious = restored.index === stored?.previousSpecVersion?.index;
    return { kept: recordsOf(options.restoredSpec ?? (isPrevious ? stored.previousSpec : stored?.spec)), lookUps };
  }
  const records = recordsOf(stored?.spec);
  const before = stored?.spec && containerOf(asWritten(stored.spec).task);
  const policy = container.labels[PULL_LABEL] ?? "";
  const known = before && policy === (before.labels[PULL_LABEL] ?? "") ? namedImages(before) : [];
  // A client that does not know the counter sends 0.
  const force = written.task?.forceUpdate ?? 0;
  const keepsImages = options.isRestart && options.resolve === ResolveImages.NEVER;
  const isForced = !keepsImages && force !== 0 && force !== stored?.spec?.task?.forceUpdate;
  for (const text of namedImages(container)) {
    const image = parseImage(text);
    if (!image || image.digest !== undefined) continue;
    const isRefresh = known.includes(text) && !isForced;
    const record = known.includes(text) ? records.get(text) : undefined;
    const isDue = !isRefresh || options.resolve === ResolveImages.ALWAYS;
    // Tasks that are replaced anyway get the newest build of a local image.
    const wantsBuild = record !== undefined && record.ids.length > 0 && (isDue || isChanged(before!, container));
    // Nodes get the cluster's own images only by digest.
    const needsDigest = isClusterImage(text) && !record;
    if (!needsDigest && (options.resolve === ResolveImages.NEVER || !(isDue || wantsBuild))) {
      if (record && !wantsBuild) kept.set(text, record);
      continue;
    }
    const tag = familiarText(withDefaultTag(image));
    const isOwnRegistry = image.domain === parseImage(container.image)?.domain;
    lookUps.push({
      written: text,
      tag,
      policy,
      isRefresh,
      record,
      isLocalOnly: !isDue || policy === "never",
      registryAuth: isOwnRegistry ? (container.pullOptions?.registryAuth ?? "") : "",
      pinned: pinnedImage(tag, stored?.spec),
    });
  }
  return { kept, lookUps };
}

function isChanged(before: ContainerSpec, after: ContainerSpec): boolean {
  const compared = (container: ContainerSpec) => containerMeaning({ ...container, pullOptions: undefined });
  return !isDeepStrictEqual(compared(before), compared(after));
}

function pinnedImage(tag: string, stored: ServiceSpec | undefined): string {
  const container = containerOf(stored?.task);
  const images = (container ? namedImages(container) : []).flatMap((text) => parseImage(text) ?? []);
  return images.map(familiarText).find((text) => text.startsWith(`${tag}@`)) ?? "";
}
