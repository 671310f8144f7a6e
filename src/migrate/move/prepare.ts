/** Finds out what the move of this host would do, and what stands in its way. Nothing changes, except that a worker takes a temporary manager. */
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { nodeName } from "../../client/objects.js";
import { assessHost, assessMove } from "../check/assess.js";
import { returnFindings } from "../check/back.js";
import { type Finding, isRefusal, refusal, warning } from "../check/findings.js";
import { readinessFindings } from "../check/readiness.js";
import { connectAsManager } from "../own-manager.js";
import { type Side, type Survey, takeSurvey } from "../survey.js";
import { type ThisHost, trustedRoots } from "../this-host.js";
import { firstRecord } from "./first-record.js";
import type { MoveFolder, MoveRecord } from "./move-folder.js";
import { changedObjects, objectDigests } from "./object-digests.js";
import type { Way } from "./way.js";

export interface PreparedMove {
  readonly record: MoveRecord;
  readonly findings: readonly Finding[];
}

export interface MoveRequest {
  readonly goal: Side;
  /** Whether the only host may return to Docker's saved state although the cluster has changed since. */
  readonly discardsChanges: boolean;
}

/** @param hostByHost reaches the cluster from a host that is no manager @throws ClientError */
export async function prepareMove(
  host: ThisHost,
  request: MoveRequest,
  folder: MoveFolder,
  hostByHost: Way,
): Promise<PreparedMove> {
  const { goal } = request;
  // A move that has begun was assessed then, and its cluster is half way through a change now. Only a return can lose something new.
  if (host.record && (host.record.goal === goal || goal === "tswarm" || host.side !== "tswarm")) {
    return { record: { ...host.record, goal }, findings: [] };
  }
  const survey = await surveyFrom(host, hostByHost);
  const record = host.record ? { ...host.record, goal } : firstRecord(survey, host.nodeId, goal, trustedRoots(host)!);
  const findings = host.record ? await assessReversal(survey, host) : await assessMove(survey, host, goal);
  const isRestore = record.isOnlyHost && goal === "docker";
  return { record, findings: [...findings, ...(isRestore ? restoreFindings(survey, folder, request) : [])] };
}

/**
 * Checks again that the cluster is at rest, since the question may have waited for long. The temporary manager exists from now on, so of two hosts
 * that begin at once at least one sees the other.
 * @throws ClientError
 */
export async function checkStillReady(host: ThisHost, { goal, nodeId }: MoveRecord, hostByHost: Way): Promise<void> {
  const survey = await takeSurvey(await hostByHost.connect(host));
  const node = survey.nodes.find(({ id }) => id === nodeId);
  const found = readinessFindings(survey, node, goal).find(isRefusal);
  if (found) throw new ClientError(`${found.subject}: ${found.text}; nothing was changed`);
}

async function surveyFrom(host: ThisHost, hostByHost: Way): Promise<Survey> {
  const own: Connection | undefined = await connectAsManager(host);
  if (!own && host.record?.isOnlyHost)
    throw new ClientError('the manager on this host does not answer: see "tsctl info"');
  try {
    return await takeSurvey(own ?? (await hostByHost.connect(host)));
  } finally {
    own?.close();
  }
}

async function assessReversal(survey: Survey, host: ThisHost): Promise<readonly Finding[]> {
  const node = survey.nodes.find(({ id }) => id === host.nodeId);
  return [...returnFindings(survey, node), ...(await assessHost(host, "docker"))];
}

/** No other manager could hand the present state to Docker, so the only host returns to the state that it has saved. */
export function restoreFindings(
  survey: Survey,
  folder: MoveFolder,
  { discardsChanges }: MoveRequest,
): readonly Finding[] {
  const subject = `host ${survey.nodes.map(nodeName).find((name) => name !== "")}`;
  const saved = folder.swarm();
  const instead = "join a second host for the time of the move";
  if (!saved)
    return [refusal(subject, `it is the only host, and has no saved state of Docker's to return to: ${instead}`)];
  const changed = changedObjects(saved.objects, objectDigests(survey)).join(", ");
  if (changed === "") return [];
  const loss = `Docker's saved state lacks the changes to ${changed}`;
  return [discardsChanges ? warning(subject, loss) : refusal(subject, `${loss}: add --discard-changes, or ${instead}`)];
}
