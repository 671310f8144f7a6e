/** Implements `tsctl net check CLIENT [NODE:]PORT`. Nothing is sent to the client's address. */
import { nodeName } from "../../../operations/objects.js";
import { snapshotOf } from "../../../operations/snapshot/cluster-snapshot.js";
import { ExitCode, UsageError } from "../../failure.js";
import type { Action } from "../../invocation.js";
import { printJson } from "../../render/list.js";
import { listFacts } from "../cluster-facts.js";
import { isReached } from "../path/hops.js";
import { checksJson, renderClientChecks } from "../path/render.js";
import { followClient } from "./follow-ports.js";
import { parseClientQuestion } from "./plan.js";

export const checkClient: Action = async (invocation) => {
  const { args, settings, terminal } = invocation;
  const [from = "", to] = args;
  if (to === undefined) throw new UsageError(`specify a published port, as in: tsctl net check ${from} 8080`);
  const question = parseClientQuestion(from, to);
  const connection = await invocation.connect();
  const snapshot = snapshotOf(await listFacts(connection));
  const followed = await followClient(connection, snapshot, question, settings.waitTimeoutMs);
  const checks = followed.ways.map(({ node, steps }) => ({ task: "", node: nodeName(node), steps }));
  const unpublished = followed.unpublished.map(nodeName);
  const reached = checks.every(({ steps }) => isReached(steps));
  const port = `${question.port.port}/${question.port.protocol}`;
  if (settings.format === "json")
    printJson(invocation, { from: question.client, to: port, reached, checks: checksJson(checks), unpublished });
  else terminal.write(renderClientChecks(question.client, port, checks, unpublished, terminal.outputColumns()));
  return reached ? ExitCode.success : ExitCode.failure;
};
