import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Connection } from "../../operations/connection.js";
import { currentCluster, listNodes, nodeName } from "../../operations/objects.js";
import type { Invocation } from "../invocation.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import { nodeState } from "../render/words.js";
import type { Terminal } from "../terminal.js";
import { assessRotation, type RotationProgress } from "./rotation.js";

/** The interval for polling the rotation, which trades a smooth progress bar against listing all nodes each time. */
const POLL_INTERVAL_MS = 200;
/** The limit on lagging nodes that are listed by name, since they share one line. */
const MAX_NAMED = 5;
/** The time without progress after which lagging nodes are named, so that a rotation that proceeds normally names none. */
const STALL_THRESHOLD_MS = 5000;
/** The width of a progress bar, which fits into 80 columns with its label and counts. */
const BAR_CELLS = 30;

/**
 * Waits until every node has a certificate of the new root, and trusts no other root. Ctrl-C ends the waiting, not the rotation.
 * @param begun the cluster right after the change that began the rotation; the manager that answers may be behind it
 * @returns the cluster afterwards; undefined when the waiting was interrupted
 */
export async function waitForRotation(
  invocation: Invocation,
  connection: Connection,
  begun: Cluster,
  isQuiet: boolean,
): Promise<Cluster | undefined> {
  const { terminal } = invocation;
  const show = isQuiet ? () => undefined : progressDisplay(terminal);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  try {
    for (;;) {
      const [cluster, nodes] = await Promise.all([currentCluster(connection), listNodes(connection)]);
      if (versionOf(cluster) >= versionOf(begun)) {
        const progress = assessRotation(cluster, nodes);
        show(progress);
        if (progress.done) return cluster;
      }
      await sleep(POLL_INTERVAL_MS, undefined, { signal: interrupt.signal });
    }
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    terminal.writeError(
      'stopped waiting: the rotation continues in the background; to see which nodes still need a new certificate, run "tsctl node ls"\n',
    );
    return undefined;
  } finally {
    restore();
  }
}

function versionOf(cluster: Cluster): number {
  return cluster.meta?.version?.index ?? 0;
}

type Show = (progress: RotationProgress) => void;

function progressDisplay(terminal: Terminal): Show {
  const screen = terminal.isScreen ? new Redraw(terminal) : undefined;
  let printed: readonly string[] = [];
  const waits = new Set<string>();
  let changedMs = terminal.now();
  return (progress) => {
    const { digest, certified, trusting, total, waitingFor } = progress;
    const steps = [
      `desired root digest: ${digest}`,
      `  rotated TLS certificates:  ${bar(certified, total, screen !== undefined)}`,
      `  rotated CA certificates:   ${bar(trusting, total, screen !== undefined)}`,
    ];
    if (steps.some((line) => !printed.includes(line))) changedMs = terminal.now();
    const isSlow = waitingFor.length > 0 && terminal.now() - changedMs >= STALL_THRESHOLD_MS;
    const lines = isSlow ? [...steps, `  waiting for ${waiting(waitingFor)}`] : steps;
    if (screen) screen.draw(lines);
    else for (const line of lines) if (!printed.includes(line)) terminal.writeError(`${line}\n`);
    // The line about waiting is printed once, since it is not a step of the rotation.
    if (isSlow) waits.add(lines.at(-1)!);
    printed = screen ? steps : [...steps, ...waits];
  };
}

function bar(done: number, total: number, drawn: boolean): string {
  const text = `${done}/${total} nodes`;
  if (!drawn || total === 0) return text;
  const cells = Math.round((done / total) * BAR_CELLS);
  return `[${"=".repeat(cells)}${cells < BAR_CELLS ? ">" : ""}${" ".repeat(Math.max(0, BAR_CELLS - cells - 1))}] ${text}`;
}

function waiting(nodes: readonly Node[]): string {
  const named = nodes.slice(0, MAX_NAMED).map((node) => `${nodeName(node) || node.id} (${nodeState(node)})`);
  if (nodes.length > MAX_NAMED) named.push(`${nodes.length - MAX_NAMED} more`);
  return visible(named.join(", "));
}
