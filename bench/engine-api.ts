/**
 * Measures the Docker Engine API of three managers, compared with Docker Swarm on the engines of the same hosts in the same run. Arguments select parts
 * (default: all): memory, events, lists, creates.
 */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { Cluster } from "../scripts/fabric/cluster.js";
import { joinTokens } from "../scripts/fabric/control-client.js";
import { EngineClient } from "../src/agent/engine/engine-client.js";
import { localSockets } from "../src/model/nodes/local-sockets.js";
import { BESIDE_PEER, PORT, SwarmPeer } from "./containers/swarm-peer.js";
import { eventTimes } from "./engine-api/listeners.js";
import type { LoadOrder, LoadResult } from "./engine-api/load.js";
import type { NodesOrder } from "./engine-api/nodes.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2", "host3"];
const ALL = ["memory", "events", "lists", "creates"] as const;
const OBJECTS = 1000;
const LIST_RUNS = 15;
const LISTENERS = 100;
const EVENT_RUNS = 15;
const CREATE_RUNS = 3;
const SECONDS = 3;
const SETTLING_MS = 3000;
const run = promisify(execFile);
const program = (name: string) => join(import.meta.dirname, "engine-api", `${name}.js`);

const asked = process.argv.slice(2);
const parts = asked.length > 0 ? ALL.filter((part) => asked.includes(part)) : ALL;
const figures: Figure[] = [];
const tag = `a${process.pid % 10000}`;
const cluster = Cluster.prepare({
  tag,
  hosts: HOSTS,
  managers: HOSTS,
  clients: ["client"],
  engines: {},
  daemonArguments: BESIDE_PEER,
});
const releaseSignals = removeOnSignal(cluster);
const ours = localSockets(cluster.socket).docker;
const loadBefore = loadavg()[0]!;
try {
  await cluster.begin();
  // Memory is measured before anything else uses the API.
  if (parts.includes("memory")) figures.push(...(await memory()));
  if (parts.includes("events")) figures.push(...(await besidePeer(HOSTS, events)));
  // The first host stays out of Docker's swarm: API responses include the local engine's info, which is slow when that engine knows a thousand nodes.
  if (parts.includes("lists")) figures.push(...(await besidePeer(HOSTS.slice(1), lists)));
  if (parts.includes("creates")) figures.push(...(await besidePeer(HOSTS, creates)));
} finally {
  releaseSignals();
  await cluster.remove();
  printFigures(figures);
}
console.log(`Load average before and after: ${loadBefore.toFixed(1)}, ${loadavg()[0]!.toFixed(1)}`);

/** Measures while the engines of some hosts are managers of Docker's own Swarm. */
async function besidePeer(
  hosts: readonly string[],
  measure: (theirs: string, peerHost: string) => Promise<readonly Figure[]>,
): Promise<readonly Figure[]> {
  const places = cluster.hosts.filter(({ name }) => hosts.includes(name));
  const peer = await SwarmPeer.begin(cluster, "Manager", places);
  const measured = await measure(cluster.engines.of(hosts[0]!).socket, hosts[0]!);
  await peer.end();
  return measured;
}

/** Runs Docker's client to its end. @returns how long it took, ms */
async function docker(socketPath: string, ...args: readonly string[]): Promise<number> {
  const env = { PATH: process.env.PATH, DOCKER_HOST: `unix://${socketPath}`, DOCKER_CONFIG: cluster.directory };
  const begunMs = performance.now();
  await run("docker", args, { env, maxBuffer: 2 ** 26 });
  return performance.now() - begunMs;
}

/** Measures the daemon's memory on every host, because a single sample says little. */
async function memory(): Promise<readonly Figure[]> {
  const rssMb = (name: string) => {
    const status = readFileSync(`/proc/${cluster.pid(name)}/status`, "utf8");
    return Number(/^VmRSS:\s+(\d+)/m.exec(status)![1]) / 1024;
  };
  await pause(SETTLING_MS);
  const before = HOSTS.map(rssMb);
  for (const name of HOSTS) {
    const socketPath = localSockets(cluster.socketOf(name)).docker;
    for (const words of ["info", "node ls", "service ls", "ps", "network ls"]) {
      await docker(socketPath, ...words.split(" "));
    }
  }
  await pause(SETTLING_MS);
  const added = HOSTS.map((name, at) => rssMb(name) - before[at]!);
  return [
    { what: "RSS of tswarmd, nobody has used the API, MB", value: spread(before, 0) },
    { what: "what its use adds, MB", value: spread(added), beside: "target ≤ 15" },
  ];
}

async function events(theirs: string): Promise<readonly Figure[]> {
  const own = await eventTimes(ours, LISTENERS, EVENT_RUNS);
  const docker = await eventTimes(theirs, LISTENERS, EVENT_RUNS);
  return [
    {
      what: "baseline: a config created, ms",
      value: spread(own.answeredMs),
      beside: `dockerd ${spread(docker.answeredMs)}`,
    },
    {
      what: `the same until ${LISTENERS} listeners have the event, ms`,
      value: spread(own.heardMs),
      beside: `target ≤ 50; dockerd ${spread(docker.heardMs)}`,
    },
  ];
}

async function lists(theirs: string, peerHost: string): Promise<readonly Figure[]> {
  const order = { connections: 8, inFlight: 1, until: { count: OBJECTS }, run: "listed" };
  for (const socketPath of [ours, theirs]) await load({ ...order, socketPath });
  const { worker } = (await joinTokens(cluster.socket))!;
  await simulate({ peer: "tswarm", address: cluster.remoteAddress(HOSTS[0]!), token: worker, count: OBJECTS });
  const engine = new EngineClient(theirs);
  type Swarm = { readonly JoinTokens: { readonly Worker: string } };
  const { JoinTokens: tokens } = await engine.json<Swarm>({ path: "/swarm" });
  engine.close();
  const address = `${cluster.host(peerHost).address}:${PORT}`;
  await simulate({ peer: "docker", address, token: tokens.Worker, count: OBJECTS });
  const clientMs: number[] = [];
  for (let at = 0; at < LIST_RUNS; at++) clientMs.push(await docker(ours, "--version"));
  const rows: Figure[] = [{ what: "baseline: docker --version, ms", value: spread(clientMs, 0) }];
  for (const kind of ["service", "node"]) {
    const own: number[] = [];
    const other: number[] = [];
    for (let at = 0; at <= LIST_RUNS; at++) {
      const times = [await docker(ours, kind, "ls"), await docker(theirs, kind, "ls")];
      if (at === 0) continue;
      own.push(times[0]!);
      other.push(times[1]!);
    }
    rows.push(
      {
        what: `docker ${kind} ls, ${OBJECTS} ${kind}s, ms`,
        value: spread(own, 0),
        beside: `dockerd ${spread(other, 0)}`,
      },
      { what: "of dockerd's time", value: (median(own) / median(other)).toFixed(2), beside: "target ≤ 1.2" },
    );
  }
  return rows;
}

async function simulate(order: NodesOrder): Promise<void> {
  const child = cluster.spawn("client", [process.execPath, program("nodes"), JSON.stringify(order)]);
  const status = await new Promise((resolve) => child.once("exit", resolve));
  if (status !== 0) throw new Error(`the nodes of ${order.peer} ended with status ${status}`);
}

async function creates(theirs: string): Promise<readonly Figure[]> {
  const order = { connections: 8, inFlight: 16, until: { seconds: SECONDS } };
  const own: LoadResult[] = [];
  const other: LoadResult[] = [];
  for (let at = 0; at <= CREATE_RUNS; at++) {
    const results = [
      await load({ ...order, socketPath: ours, run: `ours${at}` }),
      await load({ ...order, socketPath: theirs, run: `theirs${at}` }),
    ];
    if (at === 0) continue;
    own.push(results[0]!);
    other.push(results[1]!);
  }
  const rates = (results: readonly LoadResult[]) => results.map(({ created, seconds }) => created / seconds);
  return [
    {
      what: "services created a second, 8 connections × 16 in flight",
      value: spread(rates(own), 0),
      beside: `target ≥ 1,500; dockerd ${spread(rates(other), 0)}`,
    },
    {
      what: "p50 / p99, ms",
      value: [median(own.map(({ p50Ms }) => p50Ms)), median(own.map(({ p99Ms }) => p99Ms))]
        .map((ms) => ms.toFixed(0))
        .join(" / "),
    },
    {
      what: "CPU of the generator, of a core",
      value: median(own.map(({ cpuMs, seconds }) => cpuMs / seconds / 1000)).toFixed(2),
    },
  ];
}

/** Runs the generator as a process of its own. @throws Error when a request failed */
async function load(order: LoadOrder): Promise<LoadResult> {
  const { stdout, stderr } = await run(process.execPath, [program("load"), JSON.stringify(order)]);
  const result = JSON.parse(stdout) as LoadResult;
  if (result.failed > 0) throw new Error(`${result.failed} services were not created: ${stderr.trim()}`);
  return result;
}
