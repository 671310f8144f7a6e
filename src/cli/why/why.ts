/** `tsctl why`: lists the problems of the cluster, or explains one object. */

import { namesHeld } from "../../diagnosis/cluster/recovery-holds.js";
import { refusedCallProblems } from "../../diagnosis/connections/problems.js";
import { surveyRefusals } from "../../diagnosis/connections/survey.js";
import { endedTaskLogs, explain } from "../../diagnosis/explain/explain.js";
import type { Target } from "../../diagnosis/explain/explanation.js";
import { AmbiguousKindError, findTarget, stackTarget, TARGET_KINDS } from "../../diagnosis/explain/find-target.js";
import { findProblems } from "../../diagnosis/find-problems.js";
import { withSilences } from "../../diagnosis/notifying/silenced.js";
import { takeSnapshot } from "../../diagnosis/take-snapshot.js";
import { gapsOf } from "../../diagnosis/unanswered-sources.js";
import type { Connection } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { findNode, SELF } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";
import { clusterPage, explanationJson, explanationPage, problemJson } from "./page.js";

const HISTORY_TIMEOUT_MS = 3000;

/** Implements `tsctl why [SERVICE|TASK|NODE|HOST|STACK]`. */
const why: Action = async (invocation) => {
  const { args, terminal, settings } = invocation;
  const kind = new FlagReader(invocation.flags).value("--type", oneOf(...TARGET_KINDS));
  const argument = args[0] === undefined ? undefined : nonEmpty(args[0], "SERVICE|TASK|NODE|HOST|STACK");
  if (kind && argument === undefined) throw new UsageError(`--type needs the name of a ${kind}`);
  const connection = await invocation.connect();
  const snapshot = await takeSnapshot(connection, settings.waitTimeoutMs);
  const nowMs = terminal.now();
  const isJson = settings.format === "json";
  if (argument === undefined) {
    const histories = await surveyRefusals(connection, snapshot, settings.waitTimeoutMs ?? HISTORY_TIMEOUT_MS);
    const ofCalls = withSilences(snapshot, refusedCallProblems(snapshot, histories), nowMs);
    const problems = [...findProblems(snapshot, nowMs), ...ofCalls];
    if (isJson) {
      printJson(invocation, problems.map(problemJson));
      const gaps = gapsOf(snapshot, nowMs).map(
        ({ source, reason }) =>
          `the list of problems may be incomplete, because the ${source} could not be fully checked; ${reason}`,
      );
      printWarnings(terminal, gaps);
    } else {
      const logs = await endedTaskLogs(connection, snapshot, problems, settings.waitTimeoutMs);
      terminal.write(clusterPage(snapshot, problems, nowMs, logs));
    }
    return;
  }
  const target = stackTarget(snapshot, argument, kind) ?? (await resolveTarget(connection, snapshot, argument, kind));
  const explanation = await explain(connection, snapshot, target, nowMs, settings.waitTimeoutMs);
  if (isJson) printJson(invocation, explanationJson(explanation));
  else terminal.write(explanationPage(explanation, nowMs));
};

export async function resolveTarget(
  connection: Connection,
  snapshot: ClusterSnapshot,
  argument: string,
  kind: Target["kind"] | undefined,
): Promise<Target> {
  try {
    return findTarget(snapshot, argument, kind);
  } catch (error) {
    if (error instanceof AmbiguousKindError) {
      throw new CommandError(`${error.message}; add ${error.kinds.map((one) => `--type ${one}`).join(" or ")}`);
    }
    if (error instanceof NotFoundError && namesHeld(snapshot, argument)) {
      throw new CommandError(
        `${argument} cannot be diagnosed by name, because it has been on hold since the cluster was recovered; tswarm does not change the tasks of a service on hold; to see the reason and the next step, run "tsctl why"`,
      );
    }
    if (!(error instanceof NotFoundError) || argument !== SELF || (kind ?? "node") !== "node") throw error;
    return { kind: "node", id: (await findNode(connection, SELF)).id };
  }
}

/** Defines `tsctl why` and its flags. */
export const WHY_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--type <type>", "Only look for an object of this type (service, task, node, host, stack)");
  },
  helpText:
    "\nThe leader, the nodes, the history and the logs have 3s to respond, or --timeout\nif that is set.\n\nExamples:\n  tsctl why\n  tsctl why web\n  tsctl why web.2\n  tsctl why shop\n  tsctl why shop.example.com\n  tsctl why https://shop.example.com/api\n  tsctl why host3 --format json",
  run: why,
};
