/** Chooses the images for `tsctl run`, which builds only what has no image yet. The module is pure. */
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import type { PullRecord, StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { chooseByName, type PinnedImage, pinned, pushedName } from "../../operations/image/short-names.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { imageOf } from "../deploy/built-names.js";
import type { ImageUse } from "./pulls.js";

export interface RunImage {
  /** "built" and "pulled" are the results of `tsctl build` and `tsctl pull`. "pushed" is the last image of its name. */
  readonly origin: "built" | "pulled" | "deployed" | "pushed";
  readonly image: PinnedImage;
}

export interface RunImageFacts {
  /** Those of all services of the project. */
  readonly uses: readonly ImageUse[];
  readonly pulls: StackRecord["pulls"];
  /** What the cluster has under the names of the project's builds, and under the digests in `pulls`. */
  readonly kept: readonly ClusterImage[];
  readonly checkoutId: string;
}

/** @returns undefined if the image has yet to be built or pulled */
export function findRunImage(use: ImageUse, { uses, pulls, kept, checkoutId }: RunImageFacts): RunImage | undefined {
  const { builder } = use;
  const nextOf = ({ service, running }: ImageUse): PullRecord["next"] => {
    const next = pulls[nameOf(service)]?.next;
    return next?.replaces === running?.image ? next : undefined;
  };
  // A service that is not deployed may share its build with one that is.
  const sharing = [use, ...uses.filter((one) => builder && one.builder?.name === builder.name)];
  const digest = sharing.map(nextOf).find((next) => next?.builtIn === checkoutId)?.builtDigest;
  const built = kept.find((one) => one.digest === digest && !one.isLost);
  if (builder && built) return { origin: "built", image: pinned(pushedName(imageOf(builder))!, built) };

  const pulled = nextOf(use)?.pulled;
  if (pulled) return { origin: "pulled", image: pulled };
  const running = sharing.find((one) => one.running)?.running;
  if (running) return { origin: "deployed", image: running };
  const pushed = builder && chooseByName(imageOf(builder), kept, use.present?.spec).found;
  return pushed && { origin: "pushed", image: pushed };
}
