/** The step of the demo in which the leader's host fails and recovers. */

import { type ServiceError, status } from "@grpc/grpc-js";
import type { Cluster } from "../fabric/cluster.js";
import { createService } from "../fabric/control-client.js";
import { showsNoDrift } from "../fabric/drift.js";
import { sharesOf, shareTable } from "./answers.js";
import { RequestStream } from "./request-stream.js";
import { CLIENTS, type Shop, showList } from "./shop.js";

const REQUEST_PAUSE_MS = 20;
const ANSWERS_AFTER = 60;
const ADDED = "added";

export async function loseLeader(shop: Shop): Promise<void> {
  const { cluster, stage } = shop;
  const leader = await cluster.leaderName();
  if (leader === undefined) throw new Error("the cluster has no leader");
  stage.title(`${leader} leads: its manager and its agent are killed`);
  const rest = cluster.hosts.filter((host) => host.name !== leader);
  const asked = rest[0]!.name;
  const streams = rest.map(
    ({ address }, at) => new RequestStream(cluster, CLIENTS[at]!, `http://${address}:8080/`, REQUEST_PAUSE_MS),
  );
  const noneFailed = () => streams.every(({ failed }) => failed.length === 0);
  const count = () => streams.reduce((sum, { results }) => sum + results.length, 0);
  try {
    await cluster.until("the streams run", () => streams.every(({ results }) => results.length >= 50));
    cluster.killManager(leader);
    const killedAt = Date.now();
    await cluster.stopDaemon(leader, "SIGKILL");
    const service = {
      name: ADDED,
      replicas: 1,
      command: ["sleep", "infinity"],
      constraints: [`node.hostname==${asked}`],
    };
    await cluster.until("a write is taken", () => isTaken(() => createService(cluster.socketOf(asked), service)));
    const tookMs = Date.now() - killedAt;
    stage.check(`${asked} takes a write ${(tookMs / 1000).toFixed(1)} s after the kill`, true);
    await showList(shop, ["node", "ls"], asked);
    const before = streams.map(({ results }) => results.length);
    await cluster.until("requests go on", () =>
      streams.every(({ results }, at) => results.length >= before[at]! + ANSWERS_AFTER),
    );
    const since = streams.map(({ results }) => sharesOf(results.filter(({ started }) => started > killedAt)));
    stage.say(
      shareTable(
        "since the kill",
        since.map((shares, at) => [rest[at]!.name, shares]),
      ),
    );
    stage.check(
      `all three answer, the one on ${leader} too, and no request failed`,
      noneFailed() && since.every(({ size }) => size === 3),
    );
    await comeBack(shop, leader, asked);
    stage.check(`none of ${count()} requests failed until then`, noneFailed());
  } finally {
    await Promise.all(streams.map((stream) => stream.stop()));
  }
}

/** Without a leader, writes are refused. An earlier attempt with an unknown outcome may have succeeded, so an existing name counts as success. */
async function isTaken(write: () => Promise<unknown>): Promise<boolean> {
  try {
    await write();
    return true;
  } catch (error) {
    const { code } = error as Partial<ServiceError>;
    if (code === status.ALREADY_EXISTS) return true;
    if (code === status.UNAVAILABLE || code === status.ABORTED) return false;
    throw error;
  }
}

async function comeBack({ cluster, stage }: Shop, name: string, asked: string): Promise<void> {
  const started = Date.now();
  stage.command(name, ["tswarmd"], "");
  await cluster.startDaemon(name);
  await cluster.until(`${name} knows what was created meanwhile`, () => knows(cluster, name, ADDED));
  await cluster.until("all nodes are ready and manage", () => areWell(cluster, asked));
  await cluster.until("no node has drifted", () => showsNoDrift(cluster.control(["net", "inspect", "shop"], asked)));
  const tookMs = Date.now() - started;
  stage.check(`${name} manages again ${(tookMs / 1000).toFixed(1)} s after its start, and knows what it missed`, true);
  cluster.control(["service", "rm", ADDED], name);
}

function knows(cluster: Cluster, host: string, service: string): boolean {
  const services = JSON.parse(cluster.control(["service", "ls", "--format", "json"], host)) as { name: string }[];
  return services.some(({ name }) => name === service);
}

function areWell(cluster: Cluster, asked: string): boolean {
  const nodes = JSON.parse(cluster.control(["node", "ls", "--format", "json"], asked)) as NodeRow[];
  return nodes.every((node) => node.status === "ready" && /^(leader|reachable)$/.test(node.managerStatus));
}

interface NodeRow {
  readonly status: string;
  readonly managerStatus: string;
}
