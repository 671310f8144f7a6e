/** The parts of the page of a stack, beside the list of its services. */

import {
  Deployment_State as DeploymentState,
  type ListDeploymentsResponse_Entry as Entry,
} from "../../api/generated/tswarm/v1/deployments.js";
import { type Release, Release_State as State } from "../../api/generated/tswarm/v1/releases.js";
import { timestampMs } from "../../api/time.js";
import { type DeploymentAccount, deploymentAccounts } from "../../diagnosis/stacks/deployment-summaries.js";
import { deploymentsOf, isStack } from "../../diagnosis/stacks/stacks.js";
import { authorText } from "../../model/history/author.js";
import { hasConverged, isGood } from "../../model/stacks/releases.js";
import { formatEnum } from "../../model/text/format.js";
import { commitText, listReleases, messageText } from "../../operations/history/releases.js";
import { listVariables } from "../../operations/project-variables.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { restoreEventsPart } from "./history.js";
import { assess } from "./problems.js";
import {
  type AddressRow,
  addressRows,
  type JobRow,
  jobRows,
  type VolumeBackupRow,
  volumeBackupRows,
} from "./stack-lists.js";
import { excerptsPart, type StackProblem, stackProblems } from "./stack-problems.js";
import type { Status } from "./tone.js";
import type { Part, ViewContext } from "./view.js";

const CALL_INTERVAL_MS = 3000;
const MAX_ROWS = 100;
const MAX_RESTORE_EVENTS = 4;

/** The first rows of a list. */
export interface Listed<Row> {
  readonly rows: readonly Row[];
  /** The number of those that are left out. */
  readonly more: number;
}

export interface VariableRow {
  readonly name: string;
  readonly author: string;
  readonly timeMs: number;
  /** Whether its last change waits for the next `tsctl up`. */
  readonly isPending: boolean;
  readonly isRemoved: boolean;
}

export interface StackData {
  readonly exists: boolean;
  readonly problems: readonly StackProblem[];
  readonly addresses: Listed<AddressRow>;
  readonly jobs: Listed<JobRow>;
  readonly backups: Listed<VolumeBackupRow>;
  readonly deployments: readonly DeploymentAccount[];
}

export interface ReleaseRow {
  readonly number: number;
  readonly timeMs: number;
  readonly author: string;
  readonly commit: string;
  readonly message: string;
  readonly status: Status;
  /** Whether the services were last set to it. They may run only a part of a release that has not succeeded. */
  readonly isCurrent: boolean;
  /** Why it cannot be restored; empty if it can. */
  readonly obstacle: string;
}

/** The parts that all tabs of the page have. */
export function stackHeaderParts(stack: string): Readonly<Record<string, Part>> {
  return { releases: { intervalMs: CALL_INTERVAL_MS, compute: (context) => releaseRows(context, stack) } };
}

export function stackParts(stack: string): Readonly<Record<string, Part>> {
  const volumesOf = (snapshot: ClusterSnapshot) => volumeBackupRows(snapshot, stack).map(({ volume }) => volume);
  return {
    ...stackHeaderParts(stack),
    stack: { compute: (context) => stackData(context, stack) },
    excerpts: excerptsPart(stack),
    variables: { intervalMs: CALL_INTERVAL_MS, compute: (context) => variableRows(context, stack) },
    events: restoreEventsPart(volumesOf, MAX_RESTORE_EVENTS),
  };
}

function listed<Row>(rows: readonly Row[]): Listed<Row> {
  return { rows: rows.slice(0, MAX_ROWS), more: Math.max(0, rows.length - MAX_ROWS) };
}

function stackData(context: ViewContext, stack: string): StackData {
  const assessment = assess(context);
  const { snapshot } = assessment;
  return {
    exists: isStack(snapshot, stack),
    problems: stackProblems(context, stack),
    addresses: listed(addressRows(assessment, stack, context.now())),
    jobs: listed(jobRows(snapshot, stack)),
    backups: listed(volumeBackupRows(snapshot, stack)),
    deployments: deploymentAccounts(snapshot, stack, context.now()),
  };
}

/** The manager limits the number of a project's variables. */
async function variableRows({ connection }: ViewContext, stack: string): Promise<readonly VariableRow[]> {
  const [list] = await listVariables(connection, stack);
  return (list?.variables ?? []).map(({ name, author, time, isPending, isRemoved }) => ({
    name,
    author,
    timeMs: timestampMs(time),
    isPending,
    isRemoved,
  }));
}

async function releaseRows({ connection, snapshot }: ViewContext, stack: string): Promise<readonly ReleaseRow[]> {
  const { releases, obstacles } = await listReleases(connection, stack);
  const current = currentRelease(releases, deploymentsOf(snapshot(), stack));
  return releases.toReversed().map((release) => ({
    number: release.number,
    timeMs: timestampMs(release.time),
    author: authorText(release.author),
    commit: commitText(release),
    message: messageText(release),
    status: {
      tone: hasConverged(release) ? "ok" : release.state === State.UNFINISHED ? "busy" : "warning",
      text: isGood(release) && release.doubt ? "not converged" : formatEnum(State, release.state),
    },
    isCurrent: release === current,
    obstacle: obstacles[release.number] ?? "",
  }));
}

/** Returns the newest release that was not rolled back. @param releases the oldest first */
function currentRelease(releases: readonly Release[], entries: readonly Entry[]): Release | undefined {
  const states = new Map(entries.map(({ deployment }) => [deployment!.release, deployment!.state]));
  return releases.findLast((release) => {
    const state = states.get(release.number);
    // Only the last deployment is kept for long. An earlier release that has failed counts as rolled back, like that
    // one.
    if (state === undefined) return isGood(release) || release === releases.at(-1);
    return state !== DeploymentState.ROLLED_BACK;
  });
}
