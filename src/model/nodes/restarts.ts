/**
 * A restart of tswarmd is announced by a label of its node, which Docker's managers can store too. Stored nodes and clusters have these names,
 * so they stay outside of the `tswarm.` namespace.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec, NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { durationMs, durationOf } from "../../api/time.js";

/** How long a node keeps its tasks while its daemon is away for an announced restart. */
export const RESTART_GRACE_MS = 120_000;
/** Its value says who has announced the restart. */
export const RESTART_LABEL = "restart.tswarm";
/** Begins the value when the daemon itself has; the id of its process follows. */
export const BY_DAEMON = "tswarmd ";
/** Begins the value when tsctl installs an older release on the node. The cluster's level does not rise meanwhile. */
export const FOR_DOWNGRADE = "tsctl downgrade ";
/** The cluster's own heartbeat period in milliseconds, while a longer one replaces announcements for a leader that runs Docker. */
const HEARTBEAT_LABEL = "heartbeat.tswarm";
/** A node is down after three periods. */
const LONG_PERIOD_MS = RESTART_GRACE_MS / 3;
/** A stored cluster may also have one of the steps in which tsctl 0.4.0 to 0.7.0 shortened the period again. */
const PERIOD_STEPS_MS: readonly number[] = [LONG_PERIOD_MS, 16_000, 6400, 2560, 1024];
/** SwarmKit's default heartbeat period. */
export const DEFAULT_PERIOD_MS = 5000;

export function restartAnnouncement(node: Node | undefined): string | undefined {
  return node?.spec?.annotations?.labels[RESTART_LABEL];
}

/** @param announcement undefined removes it */
export function withAnnouncement(spec: NodeSpec | undefined, announcement: string | undefined): NodeSpec {
  return withLabel(spec ?? NodeSpec.create(), RESTART_LABEL, announcement);
}

export function isBeingDowngraded(node: Node): boolean {
  return restartAnnouncement(node)?.startsWith(FOR_DOWNGRADE) ?? false;
}

/** Returns whether a daemon has announced a restart, and `instance` is that of a later one. */
export function hasRestarted(node: Node | undefined, instance: string): boolean {
  const announcement = restartAnnouncement(node) ?? "";
  return announcement.startsWith(BY_DAEMON) && announcement !== BY_DAEMON + instance;
}

/** Returns the heartbeat period that the operator has chosen, or the default. */
export function ownPeriodMs(spec: ClusterSpec | undefined): number {
  return Number(spec?.annotations?.labels[HEARTBEAT_LABEL]) || periodMs(spec);
}

/** @returns undefined when the period is long enough for a restart anyway */
export function withLongPeriod(spec: ClusterSpec = ClusterSpec.create()): ClusterSpec | undefined {
  const ownMs = ownPeriodMs(spec);
  if (ownMs >= LONG_PERIOD_MS) return undefined;
  return withPeriod(withLabel(spec, HEARTBEAT_LABEL, String(ownMs)), LONG_PERIOD_MS);
}

/** Undoes {@link withLongPeriod}, but keeps a period that the operator has set since. @returns undefined when there is nothing to undo */
export function withOwnPeriod(spec: ClusterSpec | undefined): ClusterSpec | undefined {
  if (spec?.annotations?.labels[HEARTBEAT_LABEL] === undefined) return undefined;
  const unlabelled = withLabel(spec, HEARTBEAT_LABEL, undefined);
  return PERIOD_STEPS_MS.includes(periodMs(spec)) ? withPeriod(unlabelled, ownPeriodMs(spec)) : unlabelled;
}

function periodMs(spec: ClusterSpec | undefined): number {
  return durationMs(spec?.dispatcher?.heartbeatPeriod, DEFAULT_PERIOD_MS);
}

function withPeriod(spec: ClusterSpec, ms: number): ClusterSpec {
  return { ...spec, dispatcher: { ...spec.dispatcher, heartbeatPeriod: durationOf(ms) } };
}

function withLabel<Spec extends NodeSpec | ClusterSpec>(spec: Spec, name: string, value: string | undefined): Spec {
  const { [name]: _, ...others } = spec.annotations?.labels ?? {};
  const labels = value === undefined ? others : { ...others, [name]: value };
  return { ...spec, annotations: { name: "", indices: [], ...spec.annotations, labels } };
}
