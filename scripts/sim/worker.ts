/** A child process of `npm run sim`, which runs the seeds that it receives and reports their results. */
import { simulateAndReport } from "../../test/simulation/report.js";
import { simulateClusterAndReport } from "../../test/simulation-cluster/cluster-report.js";
import { replayCommand, type SimOptions } from "./options.js";

export interface WorkerTask {
  readonly seed: number;
  readonly options: Pick<SimOptions, "world" | "members" | "agents" | "steps" | "isTold">;
}

export interface WorkerResult {
  readonly seed: number;
  readonly ok: boolean;
  /** The log and the failure; empty for a seed that passed without a request for its log. */
  readonly text: string;
  readonly events: number;
  readonly simulatedMs: number;
}

// The parent process has exited.
process.on("disconnect", () => process.exit());
process.on("message", (task: WorkerTask) => {
  void run(task).then((result) => process.send!(result));
});

async function run({ seed, options }: WorkerTask): Promise<WorkerResult> {
  const tell = options.world === "raft" ? simulateAndReport : simulateClusterAndReport;
  const sizes = { ...options, hasVolumes: options.world === "volumes", hasAddresses: options.world === "addresses" };
  const { outcome, text } = await tell(seed, sizes, replayCommand(seed, options));
  return { seed, ok: outcome.breach === undefined, text, events: outcome.events, simulatedMs: outcome.simulatedMs };
}
