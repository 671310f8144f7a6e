/** Decides for each service whether `up` looks for a newer image. The module is pure. */
import { isTakeoverTag } from "../../model/stacks/takeover-tag.js";
import { pushedName } from "../../operations/image/short-names.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { imageOf } from "../deploy/built-names.js";
import type { ResolvePolicy } from "../deploy/images.js";
import type { ImageUse, PullRecord } from "./pulls.js";

export interface PullFacts {
  /** The value of --pull. */
  readonly pull: "always" | "missing" | "never" | undefined;
  readonly resolve: ResolvePolicy;
  readonly keepsImages: boolean;
  readonly nowMs: number;
  readonly record: PullRecord | undefined;
  /** Whether the nodes have rejected the service's tasks, and none has started. */
  readonly isRejected: boolean;
}

export interface PullStep {
  /** What the service gets, unless a look-up finds an image. */
  readonly change?: Pick<StackService, "resolve" | "pulled"> | undefined;
  /** "newest" is the tag's digest at the registry, "login" whether nodes need one, "nodes" whether they have the image. */
  readonly find?: "newest" | "login" | "nodes" | undefined;
  readonly warning?: string | undefined;
}

const AGAIN = { resolve: "always" } as const;

export function planPull(stack: Stack, use: ImageUse, facts: PullFacts): PullStep {
  const { service, text, policy, running, builder, copied, isOfCluster } = use;
  const { pull, resolve, keepsImages, nowMs, record, isRejected } = facts;
  const next = record?.next?.replaces === running?.image ? record?.next : undefined;
  const change = next && { ...AGAIN, pulled: next.pulled };
  // The interval of `pull_policy` starts with the first `up` that records a look-up.
  const isOver = nowMs - (record?.lookedUpMs ?? Infinity) >= (service.refreshMs ?? Infinity);
  const isDue = pull ? pull === "always" : resolve === "changed" && (policy === "always" || isOver);
  const without = (reason: string): PullStep => ({
    change,
    warning: isDue ? `service ${service.name}: ${pull ? "--pull" : "pull_policy"} has no effect, ${reason}` : undefined,
  });
  // A service of 0.5.0 may look for Compose's name of a build in registries. If its tasks are rejected, it gets the build.
  if (builder?.buildKey === "alone") return { change: isRejected && !service.buildKey ? AGAIN : change };
  if (service.source === "build") return { change };
  if (stack.services.some((one) => one.build && pushedName(imageOf(one)) === pushedName(text)))
    return without(`since "tsctl up" builds ${text}; to pull instead, add --no-build`);
  // For an image that can be built too, --pull chooses the registry's, and so does a policy.
  const prefersRegistry = pull === "always" || (service.source === "pull" && isDue);
  if (isOfCluster && !(builder && prefersRegistry)) return { change: change ?? (isDue ? AGAIN : undefined) };
  if (policy === "never") return without('since the service has "pull_policy: never"');
  if (keepsImages) return { change: change ?? (isDue ? AGAIN : undefined) };
  if (copied)
    return without(`since the service runs the cluster's copy of ${text}; to refresh that copy, add --keep-images`);
  // Whether such a task has the newest image is unknown, and an unchanged `up` must not replace it.
  if (isDue && !prefersRegistry && running && !running.image.includes("@"))
    return without("since the service's image was deployed without a digest; deploy once with --pull always");
  if (pull === "never") return { change, find: running ? undefined : "nodes" };
  // Unless it gets a digest now, the leader leaves a tag with a policy as it is.
  if (isDue || (!running && policy && resolve !== "never")) return { change, find: "newest" };
  const mayBePulled = !running || isRejected || next?.pulled || resolve === "always";
  return { change, find: mayBePulled && !isTakeoverTag(text) ? "login" : undefined };
}
