/** Carries out `tsctl service rollback`, with its question and its warnings. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Revision } from "../../api/generated/tswarm/v1/history.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listReleases } from "../../operations/history/releases.js";
import { findRevision, listRevisions, planServiceRollback, rollBackTo } from "../../operations/history/revisions.js";
import { resumedText, resumes } from "../../operations/jobs/pause-label.js";
import { serviceName } from "../../operations/objects.js";
import { rollBackService } from "../../operations/services/change-service.js";
import { allowsEmptyVolumes } from "../empty-volumes-flag.js";
import type { Invocation } from "../invocation.js";
import { warnOfUpdate } from "../member-warnings.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { askAboutValues, readChoices } from "../rollback-choices.js";
import { parseWhole } from "../values/amount.js";
import { warnOfVolumes } from "./volume-warnings.js";

/** @throws UsageError */
export function parseRevision(text: string, flag: string): number {
  return parseWhole(text, flag, 1);
}

/** @throws ClientError when the revision is not kept, or cannot run any more */
export async function rollBackToRevision(
  invocation: Invocation,
  connection: Connection,
  service: Service,
  number: number,
): Promise<void> {
  const { terminal } = invocation;
  const revisions = await listRevisions(connection, service.id);
  const revision = findRevision(service, revisions, number);
  if (revision === revisions.at(-1)) {
    terminal.writeError(`service ${serviceName(service)} is already at revision ${number}\n`);
    return;
  }
  const { spec } = revision;
  await rollBack(invocation, connection, service, revision);
  // Those who go back to an earlier image rarely think of the scale that the service had then.
  const before = replicasOf(service.spec);
  const after = replicasOf(spec);
  const keep =
    before === undefined || after === undefined
      ? ""
      : `; to undo only that change, run "tsctl service scale ${service.spec?.annotations?.name}=${before}"`;
  if (before !== after)
    printWarnings(terminal, [
      `the rollback to revision ${number} also changes the replicas from ${before} to ${after}${keep}`,
    ]);
}

/**
 * Finds the warnings about a rollback beforehand, and prints them once the leader has accepted it.
 * @param revision undefined for the previous specification
 */
export async function rollBack(
  invocation: Invocation,
  connection: Connection,
  service: Service,
  revision?: Revision,
): Promise<void> {
  const { terminal } = invocation;
  let choices = readChoices(invocation);
  let plan = await planServiceRollback(connection, service, revision, choices);
  if (choices.keepsValues === undefined && plan.outcome?.replaced.length) {
    choices = await askAboutValues(invocation, choices, plan.outcome.replaced);
    plan = await planServiceRollback(connection, service, revision, choices);
  }
  const { spec, outcome } = plan;
  const held: string[] = [];
  const holding = { ...invocation, terminal: { ...terminal, writeError: (text: string) => void held.push(text) } };
  if (spec) await warnOfVolumes(holding, connection, { current: service, spec, isRollback: true }, !revision);
  if (spec) await warnOfUpdate(holding, connection, service, spec, "rollback");
  const allowsEmpty = allowsEmptyVolumes(invocation);
  if (revision) await rollBackTo(connection, service, revision.number, allowsEmpty, choices);
  else await rollBackService(connection, service, allowsEmpty, choices);
  printNotes(terminal, outcome?.kept ?? []);
  for (const text of held) terminal.writeError(text);
  if (spec && resumes(service.spec, spec)) printWarnings(terminal, [resumedText(serviceName(service))]);
}

/** Warns when the newest release of a service's stack has changed it together with others. */
export async function warnOfHalfRelease(
  { terminal }: Invocation,
  connection: Connection,
  service: Service,
): Promise<void> {
  const stack = service.spec?.annotations?.labels[STACK_LABEL];
  if (stack === undefined) return;
  const [before, newest] = (await unlessFailed(listReleases(connection, stack)))?.releases.slice(-2) ?? [];
  const changed = (newest?.services ?? []).filter(
    ({ id, revision }) => !before!.services.some((one) => one.id === id && one.revision === revision),
  );
  const others = changed.filter(({ id }) => id !== service.id).map(({ name }) => name);
  if (others.length === 0 || others.length === changed.length) return;
  printWarnings(terminal, [
    `only this service is rolled back, but the last deployment of ${stack} (release ${newest!.number}) also changed ${others.join(", ")}; to roll back the whole release, run "tsctl stack rollback ${stack}"`,
  ]);
}

function replicasOf(spec: ServiceSpec | undefined): number | undefined {
  return spec?.mode?.$case === "replicated" ? spec.mode.value.replicas : undefined;
}
