/** Implements `tsctl net check FROM TO:PORT`. */
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { endText } from "../../../diagnosis/connections/calls.js";
import { LEADER_TIMEOUT_MS } from "../../../diagnosis/sources/source.js";
import { hostOf, shownTaskName } from "../../../diagnosis/wording.js";
import { say } from "../../../model/findings/finding.js";
import { type Connection, hasStatus, TimeoutError } from "../../../operations/connection.js";
import { NotFoundError, unlessFailed } from "../../../operations/failure.js";
import { getIngress } from "../../../operations/ingress/status.js";
import { nameList } from "../../../operations/name-list.js";
import { serviceName } from "../../../operations/objects.js";
import { Status } from "../../../operations/rpc-status.js";
import { type ClusterSnapshot, snapshotOf } from "../../../operations/snapshot/cluster-snapshot.js";
import { CommandError, ExitCode, UsageError } from "../../failure.js";
import type { Action } from "../../invocation.js";
import { printJson } from "../../render/list.js";
import { printWarnings } from "../../render/warnings.js";
import { findRunningTask } from "../../task/running.js";
import { listFacts } from "../cluster-facts.js";
import { parseDestination } from "./destination.js";
import { CONNECTION, isReached } from "./hops.js";
import { observe } from "./observe.js";
import { callersOf, type Question } from "./plan.js";
import { type CallerSteps, checksJson, renderChecks } from "./render.js";
import { pathFindings } from "./verdict.js";

/** Each caller connects to each backend, so their number is limited. */
const MAX_CALLERS = 16;
/** With these, the caller's node has not made the connection. */
const NOT_ASKED = [Status.UNAVAILABLE, Status.FAILED_PRECONDITION, Status.NOT_FOUND, Status.PERMISSION_DENIED];

export const checkPath: Action = async (invocation) => {
  const [from = "", destination] = invocation.args;
  if (from === "" || destination === undefined) {
    throw new UsageError("specify a caller and a destination, as in: tsctl net check web db:5432");
  }
  const to = parseDestination(destination);
  const connection = await invocation.connect();
  const [facts, ingress] = await Promise.all([
    listFacts(connection),
    unlessFailed(getIngress(connection, LEADER_TIMEOUT_MS)),
  ]);
  const snapshot = snapshotOf({ ...facts, ingress });
  const named = facts.services.find((one) => serviceName(one) === from || one.id === from);
  const callers = named ? callersOf(snapshot, named) : [await findCaller(connection, snapshot, from)];
  const service = named ?? snapshot.services.get(callers[0]!.serviceId);
  const skipped = callers.slice(MAX_CALLERS).map((task) => shownTaskName(snapshot, task));
  if (skipped.length > 0) {
    printWarnings(invocation.terminal, [
      `the connection is checked from only ${MAX_CALLERS} of the nodes that run ${from}; to check from another node, replace ${from} with one of the tasks ${nameList(skipped)}`,
    ]);
  }
  const asked = callers.length > 0 ? callers.slice(0, MAX_CALLERS) : [undefined];
  const checks = await Promise.all(asked.map((task) => check(connection, { snapshot, service, task, to })));
  const reached = checks.every(({ steps }) => isReached(steps));
  const shown = endText(to.host, to.port);
  if (invocation.settings.format === "json")
    printJson(invocation, { from, to: shown, reached, checks: checksJson(checks) });
  else invocation.terminal.write(renderChecks(from, shown, checks, invocation.terminal.outputColumns()));
  return reached ? ExitCode.success : ExitCode.failure;
};

async function findCaller(connection: Connection, { services }: ClusterSnapshot, from: string): Promise<Task> {
  try {
    return await findRunningTask(connection, from);
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error;
    const names = [...services.values()].map(serviceName).filter((name) => name.endsWith(`_${from}`));
    throw new CommandError(`no such service or task: ${from}${names.length > 0 ? `; try ${nameList(names)}` : ""}`);
  }
}

async function check(connection: Connection, question: Question): Promise<CallerSteps> {
  const { snapshot, task } = question;
  const caller = { task: task ? shownTaskName(snapshot, task) : "", node: task ? hostOf(snapshot, task.nodeId) : "" };
  try {
    return { ...caller, steps: pathFindings(await observe(connection, question)) };
  } catch (error) {
    const isOfNode = error instanceof TimeoutError || NOT_ASKED.some((code) => hasStatus(error, code));
    if (!isOfNode) throw error;
    const advice = hasStatus(error, Status.PERMISSION_DENIED) ? "" : "specify another task";
    return { ...caller, steps: [CONNECTION.unknown("not-tried", say`not tried: ${(error as Error).message}`, advice)] };
  }
}
