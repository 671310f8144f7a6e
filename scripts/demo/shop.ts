/** The state that all steps of the demo share: the cluster, the workload of its web service, and a function that runs tsctl. */
import type { Cluster } from "../fabric/cluster.js";
import type { Outcome } from "../fabric/tsctl.js";
import type { Stage } from "./stage.js";
import type { Workload } from "./workload.js";

/**
 * Hosts outside of the cluster that send requests. Each calls only one host of the cluster, since connections from one client port to two hosts may
 * conflict.
 */
export const CLIENTS = ["client", "client2", "client3"];

export interface Shop {
  readonly cluster: Cluster;
  readonly stage: Stage;
  readonly workload: Workload;
  /** Aborted when the user has pressed Ctrl-C. */
  readonly signal: AbortSignal;
}

export interface TaskRow {
  readonly id: string;
  readonly service: string;
  readonly slot: number;
  readonly node: string;
  readonly currentState: string;
  readonly desiredState: string;
}

/** Runs tsctl, and shows the command and its output. @param host where it runs; by default the cluster's first manager */
export async function tsctl(shop: Shop, words: readonly string[], host?: string): Promise<string> {
  const output = await shop.cluster.controlMeanwhile(words, host, shop.signal);
  shop.stage.command(host ?? "", ["tsctl", ...words], output);
  return output;
}

/** Runs a command that lists objects as on a terminal, where its table has to fit, and shows that. */
export async function showList({ cluster, stage }: Shop, words: readonly string[], host?: string): Promise<void> {
  const { status, stdout, stderr } = await cluster.onScreen(words, host);
  if (status !== 0) throw new Error(`tsctl ${words.join(" ")} ended with status ${status}: ${stderr}`);
  stage.command(host ?? "", ["tsctl", ...words], stdout);
}

/** Runs `tsctl net inspect` as on a terminal, where it prints only the overview, and shows that. */
export async function showOverview({ cluster, stage }: Shop, ...args: readonly string[]): Promise<Outcome> {
  const words = ["net", "inspect", ...args];
  const outcome = await cluster.onScreen(words);
  stage.command("", ["tsctl", ...words], outcome.stdout + outcome.stderr);
  return outcome;
}

/** Returns the tasks of the web service that are running and meant to run. */
export function runningTasks(cluster: Cluster, service: string): readonly TaskRow[] {
  const rows = JSON.parse(cluster.control(["service", "ps", service, "--format", "json"])) as TaskRow[];
  return rows.filter((task) => task.currentState === "running" && task.desiredState === "running");
}

/** Returns the full name of a task, which is also the name of its container. */
export function fullName({ service, slot, id }: TaskRow): string {
  return `${service}.${slot}.${id}`;
}
