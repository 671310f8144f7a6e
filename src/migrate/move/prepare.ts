/** Finds out what the move of this host would do, and what stands in its way. Nothing changes, except that a worker takes a temporary manager. */
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nodeName } from "../../operations/objects.js";
import { assessHost, assessHostMigration } from "../check/assess.js";
import { returnFindings } from "../check/back.js";
import { isRefusal, type Remark, refusal, warning } from "../check/findings.js";
import { readinessFindings } from "../check/readiness.js";
import { connectAsManager } from "../own-manager.js";
import { type Side, type Survey, sideOf, takeSurvey } from "../survey.js";
import { type ThisHost, trustedRoots } from "../this-host.js";
import { firstRecord, withFinalRole } from "./first-record.js";
import type { MigrationFolder, MigrationRecord } from "./move-folder.js";
import type { MoveStrategy } from "./move-strategy.js";
import { lostChanges } from "./object-digests.js";

export interface PreparedMigration {
  readonly record: MigrationRecord;
  readonly findings: readonly Remark[];
}

export interface MigrationRequest {
  readonly goal: Side;
  /** Whether the only host may return to Docker's saved state although the cluster has changed since. */
  readonly discardsChanges: boolean;
  /** Whether the move may begin although ports would open that the host's firewall closes today. */
  readonly mayOpenPorts?: boolean;
}

/** @param hostByHost reaches the cluster from a host that is no manager @throws ClientError */
export async function prepareMigration(
  host: ThisHost,
  request: MigrationRequest,
  folder: MigrationFolder,
  hostByHost: MoveStrategy,
): Promise<PreparedMigration> {
  const { goal } = request;
  if (host.record && !needsAssessment(host.record, host.side, goal))
    return { record: { ...host.record, goal }, findings: [] };
  const survey = await surveyFrom(host, hostByHost);
  const record = host.record ? { ...host.record, goal } : firstRecord(survey, host.nodeId, goal, trustedRoots(host)!);
  const findings = host.record
    ? [...reversalFindings(survey, record), ...(await assessHost(host, goal))]
    : await assessHostMigration(survey, host, goal, request.mayOpenPorts);
  const isRestore = record.isOnlyHost && goal === "docker";
  return { record, findings: [...findings, ...(isRestore ? restoreFindings(survey, folder, request) : [])] };
}

/**
 * A move that has begun was assessed then, and its cluster is half way through a change now. Only a return can lose something new: one that reverses
 * a move, and that of an only host, which loses whatever has changed since it was interrupted.
 */
export function needsAssessment(
  begun: Pick<MigrationRecord, "goal" | "isOnlyHost">,
  side: Side | undefined,
  goal: Side,
): boolean {
  return goal === "docker" && side === "tswarm" && (begun.goal !== goal || begun.isOnlyHost);
}

/**
 * Checks again that the cluster is at rest, since the question may have waited for long. The temporary manager exists from now on, so of two hosts
 * that begin at once at least one sees the other.
 * @throws ClientError
 */
export async function checkStillReady(
  host: ThisHost,
  { goal, nodeId }: MigrationRecord,
  hostByHost: MoveStrategy,
): Promise<void> {
  const survey = await takeSurvey(await hostByHost.connect(host));
  const node = survey.nodes.find(({ id }) => id === nodeId);
  const found = readinessFindings(survey, node, goal).find(isRefusal);
  if (found) throw new ClientError(`${found.subject}: ${found.text}; nothing was changed`);
}

async function surveyFrom(host: ThisHost, hostByHost: MoveStrategy): Promise<Survey> {
  const own: Connection | undefined = await connectAsManager(host);
  if (!own && host.record?.isOnlyHost)
    throw new ClientError('the manager on this host does not answer; to see the node\'s state, run "tsctl info"');
  try {
    return await takeSurvey(own ?? (await hostByHost.connect(host)));
  } finally {
    own?.close();
  }
}

/** A demoted manager counts as one where its promotion could be refused. Beside a Docker leader it changes nothing. */
export function reversalFindings(
  survey: Survey,
  record: Pick<MigrationRecord, "nodeId" | "wasManager">,
): readonly Remark[] {
  const node = survey.nodes.find(({ id }) => id === record.nodeId);
  const isDockerLeading = survey.nodes.some((one) => one.managerStatus?.leader && sideOf(one) === "docker");
  return returnFindings(survey, node && !isDockerLeading ? withFinalRole(node, record) : node);
}

/** No other manager could hand the present state to Docker, so the only host returns to the state that it has saved. */
export function restoreFindings(
  survey: Survey,
  folder: MigrationFolder,
  { discardsChanges }: MigrationRequest,
): readonly Remark[] {
  const subject = `host ${survey.nodes.map(nodeName).find((name) => name !== "")}`;
  const saved = folder.swarm();
  const instead = "join a second host to the cluster until the move has ended";
  if (!saved)
    return [refusal(subject, `this is the only host, and there is no saved Docker state to return to; ${instead}`)];
  const changed = lostChanges(saved, survey).join(", ");
  if (changed === "") return [];
  const loss = `returning to Docker's saved state loses the changes to ${changed}`;
  return [
    discardsChanges
      ? warning(subject, loss)
      : refusal(subject, `${loss}; to accept that, add --discard-changes; to keep the changes, ${instead}`),
  ];
}
