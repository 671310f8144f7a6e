/** The one shape of the stages by which `tsctl up` plans. A stage may ask the cluster or the user, but changes nothing. */
import type { RecordEdits } from "../../model/stacks/stack-record.js";
import type { LiveObjects } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import type { PathLine } from "../../stacks/project/mount-edits.js";
import type { FolderPlan } from "../../stacks/project/plan.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import type { LoadedStack } from "../stack/load.js";
import type { ProjectFacts } from "./observe.js";

/** What is known once the services are chosen. */
export interface SelectionFacts extends ProjectFacts {
  /** With the services that the command leaves alone. */
  readonly whole: Stack;
  readonly live: LiveObjects;
}

export type Stage<Facts = ProjectFacts> = (stack: Stack, facts: Facts) => StageResult | Promise<StageResult>;

/** The functions are listed in the order in which `up` calls them. */
export interface StageResult {
  /** With the changes and the obstacles of this stage. */
  readonly stack: Stack;
  /** These are printed at once, unless the command has --quiet. */
  readonly notes?: readonly string[];
  /** These are printed at once. They are guesses, so --strict does not count them. */
  readonly warnings?: readonly string[];
  /** What becomes of each mounted path. A line replaces that of an earlier stage for the same path. */
  readonly paths?: readonly PathLine[];
  /** The volumes that get their node before the services are written. */
  readonly pins?: FolderPlan["pins"];
  readonly edits?: RecordEdits | undefined;
  /** Changes the stack after the last stage. */
  finish?(stack: Stack): Stack;
  /** @param draft the plan without resolved images @throws ClientError */
  check?(draft: StackPlan): void;
  /** Runs when all checks have passed, before the builds. @param stack as it will be deployed @throws ClientError */
  explain?(stack: Stack): void | Promise<void>;
  readonly afterImages?: LoadedStack["afterImages"];
  /** Runs when the builds have shown which tasks are replaced. */
  explainPlan?(plan: StackPlan): void;
  /** Changes what the services need on their nodes, just before the submission. @throws ClientError */
  prepareNodes?(): Promise<void>;
  /** Reports on a deployment that has succeeded. */
  conclude?(stack: Stack): Promise<void>;
}

/** Gives each stage the stack of the one before it. @throws ClientError */
export async function runStages<Facts extends ProjectFacts>(
  first: Stack,
  facts: Facts,
  stages: readonly Stage<Facts>[],
): Promise<{ readonly stack: Stack; readonly results: readonly StageResult[] }> {
  const { terminal, flags } = facts.given;
  const results: StageResult[] = [];
  let stack = first;
  for (const stage of stages) {
    const result = await stage(stack, facts);
    if (!flags.quiet) printNotes(terminal, result.notes ?? []);
    printWarnings(terminal, result.warnings ?? []);
    results.push(result);
    stack = result.stack;
  }
  return { stack, results };
}
