/** Checks whether tasks see the client's address: the connections that the check made are looked up at the tasks where they ended. */
import { ProbeOutcome as Outcome, ProbeKind, type ProbeResult } from "../../../api/generated/tswarm/v1/probe.js";
import { serviceName } from "../../../client/objects.js";
import { isRunning } from "../../task/running.js";
import type { CompletedProbe, NetworkFinding } from "./diagnose.js";
import type { ClusterFacts, PlannedProbe } from "./plan.js";

/** The limit on tasks that are asked for each port; it bounds the probes, at the risk of missing the connection in a larger service. */
const MAX_TASKS = 64;

/** Compares client addresses. @returns a finding for each published port whose task saw another address than the client's */
export async function checkClientAddresses(
  { services, tasks }: ClusterFacts,
  checked: readonly CompletedProbe[],
  send: (probes: readonly Pick<PlannedProbe, "nodeId" | "probe">[]) => Promise<readonly ProbeResult[]>,
): Promise<readonly NetworkFinding[]> {
  const ids = new Map(services.map((service) => [serviceName(service), service.id]));
  const firsts = new Map<string, CompletedProbe>();
  for (const one of checked) {
    const { subject, result, nodeId, toNodeId } = one;
    if (subject.kind !== "port" || result.outcome !== Outcome.PROBE_ANSWERED || nodeId === toNodeId) continue;
    if (!firsts.has(subject.port)) firsts.set(subject.port, one);
  }
  const questions = [...firsts.values()].flatMap((one) => {
    const serviceId = one.subject.kind === "port" ? ids.get(one.subject.service) : undefined;
    const running = tasks.filter((task) => task.serviceId === serviceId && isRunning(task));
    return running.slice(0, MAX_TASKS).map((task) => ({ one, task }));
  });
  const answers = await send(
    questions.map(({ one, task }) => ({
      nodeId: task.nodeId,
      probe: { ...one.probe, kind: ProbeKind.PROBE_CLIENT, from: task.id, port: one.result.localPort },
    })),
  );
  return questions.flatMap(({ one }, at) => {
    const { outcome, found } = answers[at]!;
    if (outcome !== Outcome.PROBE_ANSWERED || found === one.result.localAddress) return [];
    const what = one.subject.kind === "port" ? `client of port ${one.subject.port}` : "";
    return [
      { from: one.from, to: one.to, what, found: `the task sees ${found}, not ${one.result.localAddress}`, remedy: "" },
    ];
  });
}
