/** Collects what a cluster and tsctl have complained of during deployments that were good. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { problemText, untilProblems } from "../monitoring/faults/fault.js";

export interface Alarms {
  readonly warnings: readonly string[];
  readonly problems: readonly string[];
}

/** @param outputs what the deployments have printed */
export async function alarmsOf(cluster: Cluster, outputs: readonly string[]): Promise<Alarms> {
  // The hosts share this machine, of whose disk and load they may rightly warn.
  const problems = (await untilProblems(cluster, "why answers", () => true)).filter(
    ({ subject }) => subject.kind !== "node",
  );
  return {
    warnings: outputs.flatMap((output) => output.match(/^((tsctl: )?warning|\S+ answers 5).*/gim) ?? []),
    problems: problems.map(problemText),
  };
}
