/** The step of the demo in which a host loses power while new connections arrive at the others. */
import { Operator } from "../fabric/operator.js";
import { type Affected, outageOf, SteadyLoad, urlsAt } from "../fabric/steady-load.js";
import { runningTasks, type Shop, showList, type TaskRow } from "./shop.js";

const PER_SECOND = 10;
const REPLICAS = 3;
/** This limit is generous: on an idle machine the others avoid the host after a second. In User-Mode Linux, all hosts share one slow processor. */
const FAILOVER_LIMIT_MS = process.env.BED_PROJECT === undefined ? 5000 : 15_000;

export async function cutPower(shop: Shop): Promise<void> {
  const { cluster, stage } = shop;
  const leader = await cluster.untilLeader();
  // A task that an earlier step is still moving would count as a replacement.
  await cluster.until("web has settled", () => isSettled(cluster));
  const before = runningTasks(cluster, "web");
  const victim = before.find(({ node }) => node !== leader)?.node;
  if (victim === undefined) throw new Error("all tasks of web run on the leader");
  stage.title(`${victim} loses power under load`);
  const rest = cluster.hosts.map(({ name }) => name).filter((name) => name !== victim);
  const load = new SteadyLoad(cluster, { from: "client", urls: urlsAt(cluster, rest, 8080), perSecond: PER_SECOND });
  const lost = before.filter(({ node }) => node === victim).length;
  stage.tell(
    `It runs ${lost} of the ${before.length} tasks of web. ${rest.join(" and ")} each get ${PER_SECOND} new connections a second, ` +
      `and a request has failed after an error or ${load.timeoutMs / 1000} s without an answer.`,
  );
  const serviceId = cluster.control(["service", "inspect", "web", "--format", "{{.ID}}"]).trim();
  const operator = new Operator([cluster.socketOf(leader)]);
  let cutAt: number;
  try {
    await cluster.until("the load runs", () => load.results.filter(({ answer }) => answer).length >= 2 * PER_SECOND);
    cutAt = Date.now();
    await cluster.powerOff(victim);
    await cluster.until(
      "its tasks run elsewhere",
      async () => (await operator.runningElsewhere(serviceId, cluster.nodeId(victim))) === before.length,
    );
    stage.check(`its tasks run elsewhere ${seconds(Date.now() - cutAt)} after the cut`, true);
  } finally {
    operator.close();
    await load.stop();
  }
  await showList(shop, ["node", "ls"], leader);
  const { requests, failed, slow } = outageOf(load.results, cutAt);
  const report = (what: string, { count, lastMs }: Affected) =>
    stage.check(`${what} for ${seconds(lastMs)}: ${count} of ${requests}`, lastMs <= FAILOVER_LIMIT_MS);
  report("requests failed", failed);
  report("requests were answered only after a second SYN", slow);
  await restorePower(shop, victim);
}

function isSettled(cluster: Shop["cluster"]): boolean {
  const rows = JSON.parse(cluster.control(["service", "ps", "web", "--format", "json"])) as readonly TaskRow[];
  const wanted = rows.filter(({ desiredState }) => desiredState === "running" || desiredState === "ready");
  return wanted.length === REPLICAS && wanted.every(({ currentState }) => currentState === "running");
}

async function restorePower({ cluster, stage, workload }: Shop, name: string): Promise<void> {
  cluster.heal(name);
  await Promise.all([workload.noun === "container" && cluster.engines.of(name).restart(), cluster.startDaemon(name)]);
  await cluster.untilReady();
  stage.check(`with power, ${name} is ready again`, true);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
