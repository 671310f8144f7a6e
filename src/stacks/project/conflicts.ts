/** Decides what becomes of the files that differ between a checkout and a node. The module is pure. */
import { posix } from "node:path";
import type { CompareFilesResponse } from "../../api/generated/tswarm/v1/volumes.js";
import { FILE_EDITS_LABEL } from "../../model/stacks/project-files.js";
import { quote } from "../../model/text/shell-quote.js";
import { containerOf } from "../../model/workload.js";
import type { StackService } from "../../rollout/stack.js";
import { withContainer } from "../compose/meaning/changes.js";
import { shortList } from "../compose/warnings.js";
import type { PathLine } from "./mount-edits.js";
import type { FolderPlan, FollowedFiles } from "./plan.js";

const SAVED = "with --follow, the version that you overwrite is saved in a folder .tswarm-replaced on the node";

/** What a node has answered about the files of one mounted path. */
export interface FilesComparison extends CompareFilesResponse {
  readonly followed: FollowedFiles;
  /** Why the node has not answered. */
  readonly problem?: string;
}

/** What is done on a node before the services are written. */
export interface FileUpdate {
  readonly followed: FollowedFiles;
  /** The paths of the files that are replaced. */
  readonly replaced: readonly string[];
}

interface ComparisonOutcome extends FileUpdate {
  /** The paths of the files that the running tasks may not have read. */
  readonly changed: readonly string[];
  readonly obstacles: readonly string[];
  readonly warnings: readonly string[];
}

export function withComparisons(
  plan: FolderPlan,
  comparisons: readonly FilesComparison[],
): FolderPlan & { readonly updates: readonly FileUpdate[] } {
  const { stack, recorded, lines, uses } = plan;
  const outcomes = comparisons.map(outcomeOf);
  const changes = outcomes.filter(({ changed }) => changed.length > 0);
  const edits = { ...recorded.edits };
  for (const { followed } of changes) edits[followed.use.name] = (edits[followed.use.name] ?? 0) + 1;
  const countOf = ({ name }: StackService): number =>
    uses.reduce((sum, use) => sum + (use.service.name === name ? (edits[use.name] ?? 0) : 0), 0);
  return {
    ...plan,
    stack: {
      ...stack,
      services: stack.services.map((service) => withEditCount(service, countOf(service))),
      obstacles: [...(stack.obstacles ?? []), ...new Set(outcomes.flatMap(({ obstacles }) => obstacles).sort())],
      warnings: [...stack.warnings, ...new Set(outcomes.flatMap(({ warnings }) => warnings).sort())],
    },
    lines: [...lines, ...new Map(changes.flatMap(changeLines))],
    recorded: { ...recorded, edits },
    updates: outcomes.filter((_, at) => comparisons[at]!.problem === undefined),
  };
}

export function nameIn({ use }: FollowedFiles, path: string): string {
  return path ? `${use.name}/${path}` : use.name;
}

function outcomeOf({ followed, problem, edited, conflicts, removed }: FilesComparison): ComparisonOutcome {
  const { use, isInPlace, mountsCheckout, named, isLeftOut, nodeName } = followed;
  const none = { followed, replaced: [], changed: [], obstacles: [], warnings: [] };
  if (problem !== undefined) {
    const text = `${use.name} was not compared with the files on node ${nodeName}, so the node's files stay unchanged: ${problem}`;
    return { ...none, [named.length > 0 && isInPlace && !mountsCheckout ? "obstacles" : "warnings"]: [text] };
  }
  const isCompared = (path: string): boolean => !isLeftOut(path);
  // In the folder that the tasks mount, a difference only means that the application wrote between the two reads.
  if (mountsCheckout) return { ...none, changed: [...edited, ...conflicts, ...removed].filter(isCompared) };
  const replaced = conflicts.filter((path) => named.includes(path));
  const open = conflicts.filter((path) => !named.includes(path));
  if (followed.hasMoved && open.length > 0) {
    const advice = `to replace the node's version with yours, add --follow ${quote(use.name)}`;
    return {
      ...none,
      warnings: [
        `${use.name} was restored from a backup on node ${nodeName}, and differs from your file; this deployment keeps the restored file; ${advice}`,
      ],
    };
  }
  const strays = removed.filter(isCompared).map((path) => nameIn(followed, path));
  const stray = `${shortList(strays)} is no longer in the project, but still exists on node ${nodeName}; delete it on the node, or mark it as data with --keep ${quote(strays[0]!)}`;
  return {
    followed,
    replaced,
    changed: [...edited.filter(isCompared), ...replaced],
    obstacles: open.length > 0 ? [conflictText(followed, open)] : [],
    warnings: strays.length > 0 ? [stray] : [],
  };
}

function conflictText(followed: FollowedFiles, paths: readonly string[]): string {
  const { use, isInPlace, isDeployed, nodeName } = followed;
  const names = paths.map((path) => nameIn(followed, path));
  const first = quote(names[0]!);
  const each = names.length > 1 ? "for each, " : "";
  const replace = `--follow ${first} to use yours instead; ${SAVED}`;
  if (isInPlace) {
    return `your ${shortList(names)} differs from the version on node ${nodeName}; the application may have changed it there; ${each}add --keep ${first} to keep the node's version, or ${replace}`;
  }
  const copy = `tsctl cp ${quote(`${use.service.name}:${posix.join(use.mount.target, paths[0]!)}`)} ${first}`;
  const keep = isDeployed
    ? `to keep the service's version, run "${copy}"`
    : `the service does not run with this file now, so the file cannot be copied from it yet; to keep the service's version, undo your edit, run "tsctl up", and then run "${copy}"`;
  const [was, repeat] = names.length > 1 ? ["were", "; do one of these for each file"] : ["was", ""];
  return `${shortList(names)} ${was} changed both in your project folder and inside service ${use.service.name}; ${keep}; to use your version instead, add --follow ${first}; ${SAVED}${repeat}`;
}

function changeLines({ followed, changed, replaced }: ComparisonOutcome): PathLine[] {
  const edited = changed.filter((path) => !replaced.includes(path)).map((path) => nameIn(followed, path));
  const lines = replaced.map((path): PathLine => [nameIn(followed, path), `is replaced on node ${followed.nodeName}`]);
  if (edited.length === 0 || !followed.isDeployed) return lines;
  const others = edited.length > 1 ? ` with ${edited.length - 1} more` : "";
  return [
    ...lines,
    [
      edited[0]!,
      `has changed${others}, so the tasks that mount it restart; if the file is data that the application writes, name it with --keep`,
    ],
  ];
}

function withEditCount(service: StackService, count: number): StackService {
  const labels = { ...containerOf(service.spec.task)?.labels, [FILE_EDITS_LABEL]: String(count) };
  return count === 0 ? service : withContainer(service, { labels });
}
