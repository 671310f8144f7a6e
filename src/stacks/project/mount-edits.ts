/** Writes what was planned for the mounts of a service into its specification. The module is pure. */
import { type Mount, Placement, type SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeConstraint } from "../../model/constraint.js";
import { type ProjectMount, projectFilesLabel } from "../../model/stacks/project-files.js";
import { isSideFile } from "../../model/volumes/side-files.js";
import { cleanPath, PIN_LABEL, pinnedTargets } from "../../model/volumes/volume-directories.js";
import { PER_NODE, tasksAtOnce, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import type { StackService } from "../../rollout/stack.js";
import { isBelow } from "./path-uses.js";

/** What a container gets at a target, in place of the mount that the file has there. */
export interface MountEdit {
  readonly service: StackService;
  readonly target: string;
  readonly mount?: Mount;
  readonly files?: Omit<ProjectMount, "target"> | undefined;
  readonly secrets?: readonly SecretReference[];
  /** Whether the mount's directory or file is pinned. */
  readonly isPinned?: boolean;
  /** The node to which a constraint ties the service. */
  readonly nodeId?: string | undefined;
}

/** What a plan says of one path. */
export type PathLine = readonly [path: string, text: string];

/** Whether the service asks for separate data on each node. */
export function isPerNode({ spec }: StackService): boolean {
  return tasksAtOnce(spec) === undefined || spec.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE;
}

export function canPin(service: StackService, target: string): boolean {
  return !isPerNode(service) && !target.includes(",");
}

export function withEdits(service: StackService, all: readonly MountEdit[]): StackService {
  const edits = all.filter((edit) => edit.service === service);
  const { annotations, task } = service.spec;
  const container = containerOf(task);
  if (edits.length === 0 || !container || !annotations || !task) return service;
  const mounts = new Map<string, Mount | undefined>(container.mounts.map((mount) => [mount.target, mount]));
  for (const { target, mount } of edits) mounts.set(target, mount);
  const described = edits.flatMap(({ target, files }) => (files ? { target: cleanPath(target), ...files } : []));
  const parts = new Map(edits.flatMap(({ secrets = [] }) => secrets).map((one) => [one.secretName, one]));
  const value = {
    ...container,
    mounts: [...mounts.values()].filter((mount) => mount !== undefined),
    labels: { ...container.labels, ...projectFilesLabel(described) },
    secrets: [...container.secrets, ...parts.values()],
  };
  const pinned = edits.flatMap(({ isPinned, mount }) => (isPinned ? mount! : []));
  // The pin of a directory includes those inside it, and that of a file its side files.
  const isPartOf = (path: string, whole: string): boolean => isBelow(path, whole) || isSideFile(path, whole);
  const outer = pinned.filter(
    (one) => !pinned.some(({ source }) => isPartOf(cleanPath(one.source), cleanPath(source))),
  );
  const targets = new Set([...pinnedTargets(annotations), ...outer.map(({ target }) => cleanPath(target))]);
  const labels = { ...annotations.labels, ...(outer.length > 0 && { [PIN_LABEL]: [...targets].sort().join(",") }) };
  const ties = edits.flatMap(({ nodeId }) => (nodeId ? nodeConstraint(nodeId) : []));
  const constraints = [...new Set([...(task.placement?.constraints ?? []), ...ties])];
  const placement =
    ties.length > 0 ? { ...(task.placement ?? Placement.fromPartial({})), constraints } : task.placement;
  return {
    ...service,
    spec: {
      ...service.spec,
      annotations: { ...annotations, labels },
      task: { ...task, placement, runtime: { $case: "container", value } },
    },
  };
}
