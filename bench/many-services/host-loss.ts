/** Fills the network, takes the worker's power, and counts its tasks that the other host does not take over. */
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { EndpointSpec_ResolutionMode as ResolutionMode } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import type { Figure } from "../table.js";
import { when } from "../timing.js";
import { ADDRESSES, type Crowd, HOSTS, SLEEP } from "./crowd.js";

const FULL = 0.95;
/** The wait ends when no task was replaced for this long, which is more than the quarantine of an address. */
const PATIENCE_MS = 75_000;
const LOOK_MS = 2000;

export async function hostLoss(cluster: Cluster, crowd: Crowd): Promise<Figure> {
  const { operator } = crowd;
  await fill(crowd);
  const nodeId = cluster.nodeId(HOSTS[1]!);
  const waiting = new Set<string>();
  for (const id of crowd.serviceIds) if ((await operator.runningElsewhere(id, nodeId)) === 0) waiting.add(id);
  const lost = waiting.size;
  const lostMs = performance.now();
  await cluster.powerOff(HOSTS[1]!);
  let replacedMs = performance.now();
  while (waiting.size > 0 && performance.now() - replacedMs < PATIENCE_MS) {
    await pause(LOOK_MS);
    for (const id of waiting) {
      if ((await operator.runningElsewhere(id, nodeId)) === 0) continue;
      waiting.delete(id);
      replacedMs = performance.now();
    }
  }
  const seconds = ((replacedMs - lostMs) / 1000).toFixed(0);
  return {
    what: `tasks that are not replaced after the loss of a host, on a network that was ${100 * FULL} % full`,
    value: String(waiting.size),
    beside: `of ${lost}; the others within ${seconds} s; target 0`,
  };
}

/** Tasks that no node may run hold addresses like any others, and cost the hosts nothing. */
async function fill({ operator, networkId, serviceIds }: Crowd): Promise<void> {
  // Each service has a virtual IP and a task.
  const replicas = Math.ceil(FULL * ADDRESSES) - 2 * serviceIds.length;
  const { id } = await operator.create("filler", SLEEP, {
    mode: { $case: "replicated", value: { replicas } },
    endpoint: { mode: ResolutionMode.DNSRR },
    task: { networks: [{ target: networkId }], placement: { constraints: ["node.hostname==none"] } },
  });
  await when(
    async () => (await operator.tasks(id)).filter(({ networks }) => networks[0]?.addresses[0]).length === replicas,
  );
}
