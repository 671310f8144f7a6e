/**
 * Measures what names in `tswarm.allow-to` cost. Two hosts have the real data plane and resolver, and one task each.
 * Only one task has a list. The hosts take turns in many short rounds, so that other load on the machine meets both
 * alike.
 */
import { once } from "node:events";
import { namespacePath, openNamespace, openUdpSocket } from "../netns/index.js";
import { RESOLVER_ADDRESS } from "../src/agent/dns/constants.js";
import { query } from "../test/agent/dns/sandbox.js";
import { answerOf, NameSite, numberedAddress } from "../test/agent/mesh/allow-lists/name-site.js";
import { livingThreadsCpuMs } from "./process-cpu.js";
import { answeringTasks, buildTraffic, type Call, measure, TARGET_PORT } from "./routing-mesh/traffic.js";
import { type Figure, median, printFigures } from "./table.js";

const TASK = "web";
const NAMES = ["a.store.example", "b.store.example", "c.store.example"];
const ADDRESSES = 10_000;
const ADDRESSES_PER_LESSON = 50;
const ADDRESSES_PER_ANSWER = 4;
const LOOK_UPS = { perRound: 50, warmUpRounds: 100, rounds: 300 };
const CONNECTION_ROUNDS = 300;

/** The host without a list, and the host with one. */
type Sites = readonly [NameSite, NameSite];

function addressesFrom(first: number, length: number): readonly string[] {
  return Array.from({ length }, (_, at) => numberedAddress(first + at, 4));
}

/** Lets the task look up all addresses. */
async function teach(site: NameSite): Promise<void> {
  for (let lesson = 0; lesson < ADDRESSES / ADDRESSES_PER_LESSON; lesson++) {
    site.zone = (name) => answerOf(name, addressesFrom(lesson * ADDRESSES_PER_LESSON, ADDRESSES_PER_LESSON));
    const answer = await site.lookUp(TASK, NAMES[lesson % NAMES.length]!, 4);
    if (answer.length !== ADDRESSES_PER_LESSON) throw new Error(`a look-up has returned ${answer}`);
  }
  site.zone = (name) => answerOf(name, addressesFrom(0, ADDRESSES_PER_ANSWER));
}

/** Returns the median time of a round's look-ups, and the CPU time of the resolver's process for each, in µs. */
async function lookUpRound(site: NameSite): Promise<{ readonly waitUs: number; readonly cpuUs: number }> {
  using namespace = openNamespace(site.host.sandbox(TASK));
  const socket = await openUdpSocket(namespace, { address: "0.0.0.0", port: 0 });
  const question = query(NAMES[0]!);
  const waits: number[] = [];
  const cpuBeforeMs = livingThreadsCpuMs(site.host.pid);
  while (waits.length < LOOK_UPS.perRound) {
    const startMs = performance.now();
    socket.send(question, 53, RESOLVER_ADDRESS);
    const [answer] = (await once(socket, "message")) as [Buffer];
    waits.push(performance.now() - startMs);
    if (answer.readUInt16BE(6) !== ADDRESSES_PER_ANSWER) throw new Error("a look-up has failed");
  }
  const cpuMs = livingThreadsCpuMs(site.host.pid) - cpuBeforeMs;
  socket.close();
  return { waitUs: 1000 * median(waits), cpuUs: (1000 * cpuMs) / waits.length };
}

function callOf(site: NameSite, number: number): Call {
  const [client, world] = [namespacePath(site.host.sandbox(TASK)), namespacePath(site.world)];
  return { client, address: numberedAddress(number, 4), port: TARGET_PORT, tasks: [world] };
}

/** Returns the results of both hosts for each round. Each host goes first in every other round. */
async function alternate<Result>(
  sites: Sites,
  rounds: number,
  run: (site: NameSite, round: number) => Promise<Result> | Result,
): Promise<readonly (readonly Result[])[]> {
  const pairs: Result[][] = [];
  for (let round = 0; round < rounds; round++) {
    const pair: Result[] = [];
    for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) pair[at] = await run(sites[at]!, round);
    pairs.push(pair);
  }
  return pairs;
}

function compared(what: string, pairs: readonly (readonly number[])[], target: string): readonly Figure[] {
  const ratios = pairs.map(([plain, listed]) => listed! / plain!).sort((a, b) => a - b);
  const [low, middle, high] = [0.25, 0.5, 0.75].map((share) => ratios[Math.floor(share * ratios.length)]!.toFixed(2));
  const [plain, listed] = [0, 1].map((at) => median(pairs.map((pair) => pair[at]!)).toFixed(0));
  return [
    { what, value: listed!, beside: `${plain} without a list` },
    { what: "  ratio: median (quartiles)", value: `${middle} (${low}–${high})`, beside: target },
  ];
}

async function compare(sites: Sites): Promise<void> {
  const [plain, listed] = sites;
  await plain.setTask(TASK, undefined);
  await listed.setTask(TASK, NAMES.map((name) => `${name}:${TARGET_PORT}`).join());
  for (const site of sites) await teach(site);
  if (answeringTasks(callOf(listed, ADDRESSES)) > 0) throw new Error("the list is not in force");
  await alternate(sites, LOOK_UPS.warmUpRounds, lookUpRound);
  const lookUps = await alternate(sites, LOOK_UPS.rounds, lookUpRound);
  // Each round calls another of the learned addresses.
  const connections = await alternate(sites, CONNECTION_ROUNDS, (site, round) => {
    const number = Math.floor((round * ADDRESSES) / CONNECTION_ROUNDS);
    return measure(callOf(site, number), 1)[0]!.connectionsPerCpuSecond;
  });
  const ofLookUps = (field: "waitUs" | "cpuUs") => lookUps.map((pair) => pair.map((round) => round[field]));
  printFigures([
    ...compared("a look-up of allowed addresses, µs", ofLookUps("waitUs"), "target ≤ 1.2"),
    ...compared("CPU of the resolver's process for it, µs", ofLookUps("cpuUs"), ""),
    ...compared(`new connections a CPU second, ${ADDRESSES} addresses`, connections, "target ≥ 0.95"),
  ]);
}

buildTraffic();
await NameSite.during("bp", (plain) => NameSite.during("bl", (listed) => compare([plain, listed])));
