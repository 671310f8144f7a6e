/** Rolls a stack back, as `tsctl stack rollback` does. The leader carries that out, and the stack's page shows it. */

import {
  type DeploymentPlan,
  DeploymentsService,
  Deployment_State as State,
} from "../../api/generated/tswarm/v1/deployments.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { ServiceRollback_Action as Step } from "../../api/generated/tswarm/v1/releases.js";
import { schemaMigrationNotes } from "../../diagnosis/stacks/stacks.js";
import { tsctl } from "../../diagnosis/wording.js";
import { STACK_IMAGE_LABEL } from "../../model/labels/stack-labels.js";
import { blockerText, changesServices, isOver } from "../../model/stacks/deployments.js";
import { pathOfArchive } from "../../model/stacks/project-files.js";
import { unansweredText } from "../../model/updates/rollback-choices.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import {
  budgetWarnings,
  checkRollback,
  deploymentOfRollback,
  type RollbackPlan,
  readRollbackPlan,
} from "../../rollout/plan/release-rollback.js";
import { dataLines, rollbackEffects, rollbackWarnings } from "../../rollout/plan/rollback-text.js";
import { submitDeployment } from "../../rollout/submit.js";
import type { Action, ActionPlan } from "../protocol.js";
import { type ActionContext, basisOf, OutdatedPlanError, type PreparedAction } from "./prepared-action.js";
import { shownChange } from "./service-actions.js";
import { choicesOf, withValueChoice } from "./value-choice.js";

/** The default of tsctl's --verify. */
const VERIFY_MS = 1000;
/** How long a request waits for the leader to begin the rollback. */
const BEGIN_MS = 20_000;
/** It begins the lines that belong to the step above them. */
const INDENT = "  ";

export async function prepareStackAction(
  { connection }: ActionContext,
  action: Extract<Action, { readonly stack: string }>,
): Promise<PreparedAction> {
  const { stack, values } = action;
  const plan = await readRollbackPlan(connection, stack, action.release ?? 0, undefined, choicesOf(values));
  const { number } = plan.release;
  const deployment = deploymentOfRollback(plan, "", { verifyMs: VERIFY_MS });
  const warnings = [...new Set([...rollbackWarnings(plan.steps), ...(await checkRollback(connection, plan))])];
  const command = tsctl(`stack rollback --to ${number}`, stack);
  return {
    basis: basisOf(
      stack,
      number,
      warnings,
      plan.steps.map(({ live, ...step }) => [step, live?.id, live?.specVersion, live?.spec]),
    ),
    plan: async () =>
      withValueChoice(
        {
          title: `Roll back ${stack} to release ${number}`,
          command,
          changes: changesOf(plan),
          foldsChanges: true,
          effects: [...summaryOf(plan), ...(changesServices(deployment) ? dataLines(plan) : ["no service changes"])],
          warnings: [
            ...warnings,
            ...(await budgetWarnings(connection, plan)),
            ...(await stackWarnings(connection, plan)),
          ],
        },
        plan.outcome,
        values,
      ),
    async apply() {
      if (!values && plan.outcome?.replaced.length) throw new ClientError(unansweredText(plan.outcome.replaced));
      return begin(connection, deployment, command);
    },
  };
}

/** Says in one line for each service what goes back, without digests and IDs. */
function summaryOf(plan: RollbackPlan): readonly string[] {
  const lines = rollbackEffects(plan, (change) => fieldNames(change).map((name) => INDENT + name));
  const groups: string[][] = [];
  for (const line of lines) {
    if (line.startsWith(INDENT)) groups.at(-1)!.push(line.trim());
    else groups.push([line]);
  }
  return groups.map(([step, ...fields]) => (fields.length > 0 ? `${step}: ${fields.join(", ")}` : step!));
}

function fieldNames({ field, before, after }: FieldChange): readonly string[] {
  if (field === `label ${STACK_IMAGE_LABEL}`) return [];
  const path = pathOfArchive(field);
  if (path !== undefined) return [`the files of ${path}`];
  if (field !== "image") return [field];
  const [from, to] = [before, after].map((image) => image.replace(/^tswarm\.internal\/|@?sha256:\w+$/g, ""));
  return [from && to && from !== to ? `image ${from} → ${to}` : "the image of that release"];
}

function changesOf({ steps }: RollbackPlan): ActionPlan["changes"] {
  return steps
    .filter(({ action }) => action === Step.UPDATE)
    .flatMap(({ name, changes }) =>
      changes
        .filter(({ field }) => field !== `label ${STACK_IMAGE_LABEL}`)
        .map((change) => ({ ...shownChange(change), field: `${name}: ${change.field}` })),
    );
}

async function stackWarnings(connection: Connection, { release }: RollbackPlan): Promise<readonly string[]> {
  const { entries = [], stacks = [] } =
    (await unlessFailed(connection.call(DeploymentsService.list, { stack: release.stack }))) ?? {};
  return [
    ...schemaMigrationNotes(stacks[0]?.wayBack),
    ...(entries.some(({ deployment }) => !isOver(deployment!))
      ? ["a deployment of this stack is in progress, and the rollback will replace that deployment"]
      : []),
  ];
}

/** @returns warnings @throws ClientError unless the rollback has begun, or waits for its turn */
async function begin(connection: Connection, plan: DeploymentPlan, command: string): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(BEGIN_MS);
  const id = await submitDeployment(connection, plan, { now: Date.now, signal });
  if (id === undefined)
    throw new ClientError(
      `the managers cannot carry out this rollback by themselves; to roll back from a terminal, run "${command}"`,
    );
  const request = { id, stack: plan.stack, cursor: "", hasSeenFailure: false, interrupts: false };
  for (;;) {
    const { deployment, cursor } = await connection.call(DeploymentsService.follow, request, BEGIN_MS);
    const { state, blocker, failure } = deployment!;
    if (state === State.OUTDATED || state === State.SUPERSEDED) throw new OutdatedPlanError();
    if (failure) throw new ClientError(failure.message);
    if (state !== State.WAITING) return [];
    if (blocker || signal.aborted)
      return [
        `the rollback waits for ${blocker ? blockerText(blocker) : "its turn"}, and is dropped if the stack changes meanwhile; see the stack's deployments`,
      ];
    request.cursor = cursor;
  }
}
