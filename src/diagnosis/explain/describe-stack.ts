/** Describes a stack by the problems of its services, and by its deployments. This module is pure. */

import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { counted } from "../../model/text/format.js";
import { NotFoundError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findProblems } from "../find-problems.js";
import { isAboutNetworkOf } from "../network/filling-networks.js";
import type { WordedProblem } from "../problem.js";
import { isSettled } from "../services/service-problems.js";
import { deploymentAccounts } from "../stacks/deployment-summaries.js";
import { unfinishedStarts } from "../stacks/release-problems.js";
import { isStack, schemaMigrationNotes, servicesOfStack, wayBackOf } from "../stacks/stacks.js";
import type { Description } from "./description.js";
import { DETAIL, findingOf } from "./explanation.js";

/** @throws NotFoundError */
export function describeStack(snapshot: ClusterSnapshot, stack: string, nowMs: number): Description {
  if (!isStack(snapshot, stack)) throw new NotFoundError(`no such stack: ${stack}`);
  const services = servicesOfStack(snapshot, stack);
  const stopped = services.filter(({ spec }) => isStoppedByUser(spec));
  const started = services.filter((service) => !stopped.includes(service));
  const settled = started.filter((service) => isSettled({ snapshot, service, nowMs }));
  const ofStopped = stopped.length > 0 ? `, and ${nameList(stopped.map(serviceName))} stopped by "tsctl stop"` : "";
  const missing = snapshot.deployments?.stacks.find((one) => one.stack === stack)?.missing?.names ?? [];
  const accounts = deploymentAccounts(snapshot, stack, nowMs);
  const open = accounts.find(({ isOver }) => !isOver);
  const news = open
    ? `; a deployment ${open.state}`
    : accounts[0]?.isWrong
      ? `; its last deployment ${accounts[0].state}`
      : "";
  const problems = problemsOfStack(snapshot, findProblems(snapshot, nowMs), stack);
  return {
    subject: { kind: "stack", id: stack, name: stack },
    summary:
      (services.length > 0
        ? `${settled.length} of ${counted(started.length + missing.length, "service")} ready${ofStopped}`
        : "it has no service") + news,
    problems: problems.length > 0 || open ? problems : unfinishedStarts(snapshot, stack),
    findings: [
      ...accounts.flatMap(({ title, details, isWrong }) => [
        findingOf("deployments", "deployment", title, isWrong),
        ...details.map((text) => findingOf("deployments", DETAIL, text, isWrong)),
      ]),
      ...schemaMigrationNotes(wayBackOf(snapshot, stack)).map((text) => findingOf("deployments", "schema", text)),
    ],
    isChanging: open !== undefined || settled.length < started.length,
  };
}

/** Returns the problems that a stack or one of its services has or suffers from. */
export function problemsOfStack(
  snapshot: ClusterSnapshot,
  problems: readonly WordedProblem[],
  stack: string,
): readonly WordedProblem[] {
  const ids = new Set(servicesOfStack(snapshot, stack).map(({ id }) => id));
  return problems.filter((problem) => {
    const { subject, affected = [], explains = [] } = problem;
    if (subject.kind === "stack") return subject.id === stack;
    const isNamed = [subject, ...affected].some(({ id }) => ids.has(id)) || explains.some((id) => ids.has(id));
    return isNamed || [...ids].some((id) => isAboutNetworkOf(snapshot, problem, id));
  });
}
