/**
 * Measures how soon route checks take a hung replica out of rotation, and what they cost beside a cluster whose
 * routes have none. The proxy runs on host1, and the tasks on host2. Usage: route-checks.js [PART…], of PARTS.
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { until } from "../scripts/fabric/poll.js";
import { BUILD } from "../scripts/fabric/programs.js";
import { fails, passes } from "../src/model/ingress/check-results.js";
import { BACKEND, HttpsBed } from "../test/https/bed.js";
import { processCpuMs } from "./process-cpu.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures, spread } from "./table.js";

/** The labels of the routes in each of the two clusters. */
const SIDES = [{}, { "tswarm.http.check": "none" }] as const;
const ROUNDS = 5;
const ON_HOST2 = "node.hostname==host2";
/** The interval of the checks, which they reach at about this age of a task. */
const INTERVAL_MS = 30_000;
const VISITOR_PAUSE_MS = 7500;
/** The time that a verdict gets to reach the proxy. It counts. */
const SPREAD_MS = 250;
const IDLE_TASKS = 100;

/** One for each of SIDES. */
const beds: HttpsBed[] = [];

/** @returns the seconds from the first lost request until the proxy sends the hung task no more */
async function hang(bed: HttpsBed, name: string, afterMs: number, patienceMs: number): Promise<number> {
  const { directory } = bed.cluster;
  const host = `${name}.example.test`;
  const flags = `--replicas 2 --constraint ${ON_HOST2} --env FAULTS=${directory} --env TASK=${name}.{{.Task.Slot}}`;
  await bed.point(host, ["host1"]);
  await bed.createService(name, { host }, flags.split(" "), [
    process.execPath,
    `${BUILD}/test/https/programs/breakable.js`,
  ]);
  await bed.untilServed(host, { nodes: ["host1"] });
  await pause(afterMs);
  writeFileSync(join(directory, `${name}.1`), "hang");
  const isAnswered = (timeoutMs: number): Promise<boolean> =>
    bed.request("host1", host, { timeoutMs }).then(
      ({ status }) => status === 200,
      () => false,
    );
  const visits: Promise<number>[] = [];
  const visit = (): void => {
    const sentMs = performance.now();
    visits.push(isAnswered(patienceMs).then((is) => (is ? Number.POSITIVE_INFINITY : sentMs)));
  };
  visit();
  const visitors = setInterval(visit, VISITOR_PAUSE_MS);
  // More requests would hasten the check, so they are sent only after its verdict.
  let outMs = 0;
  const isOut = async (): Promise<boolean> => {
    if (!(await bed.checkResults(name)).some(fails)) return false;
    await pause(SPREAD_MS);
    outMs = performance.now();
    return (await Promise.all(Array.from({ length: 8 }, () => isAnswered(3000)))).every(Boolean);
  };
  await until(`${name}.1 is out of rotation`, isOut, { intervalMs: 500 }).finally(() => clearInterval(visitors));
  const lostMs = Math.min(...(await Promise.all(visits)));
  await bed.tsctl("service", "rm", name);
  return (outMs - lostMs) / 1000;
}

function hung(): Promise<readonly Figure[]> {
  return Promise.all(
    [2, 60].map(async (patience) => {
      const rounds = Array.from({ length: ROUNDS }, (_, round) =>
        hang(beds[0]!, `hung${patience}-${round}`, INTERVAL_MS * (1 + round / ROUNDS), patience * 1000),
      );
      const what = `a hung replica leaves the rotation, with clients that wait ${patience} s, s`;
      return { what, value: spread(await Promise.all(rounds)), beside: "≤ 20" };
    }),
  );
}

/** @returns the seconds that tsctl takes */
async function deploy(side: number, stack: string, version: number, replicas: number, order: string): Promise<number> {
  const { directory, socket } = beds[side]!.cluster;
  const labels = { "tswarm.http.host": `${stack}.example.test`, "tswarm.http.port": "8000", ...SIDES[side] };
  const web = {
    "x-tswarm-process": true,
    command: BACKEND,
    environment: { VERSION: String(version) },
    deploy: { replicas, labels, update_config: { order }, placement: { constraints: [ON_HOST2] } },
  };
  const file = join(directory, "compose.yaml");
  writeFileSync(file, JSON.stringify({ services: { web } }));
  const begunMs = performance.now();
  await promisify(execFile)(process.execPath, [
    `${BUILD}/src/cli/main.js`,
    "-s",
    socket,
    "stack",
    "deploy",
    "--verify=1s",
    "-c",
    file,
    stack,
  ]);
  return (performance.now() - begunMs) / 1000;
}

async function deployments(): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  for (const [replicas, order] of [
    [3, "stop-first"],
    [1, "start-first"],
  ] as const) {
    const seconds: [number[], number[]] = [[], []];
    for (const [side, bed] of beds.entries()) {
      await bed.point(`${order}.example.test`, ["host1"]);
      await deploy(side, order, 0, replicas, order);
      await bed.untilServed(`${order}.example.test`, { nodes: ["host1"] });
    }
    for (let round = 1; round <= ROUNDS; round++) {
      for (const side of [round % 2, 1 - (round % 2)])
        seconds[side]!.push(await deploy(side, order, round, replicas, order));
    }
    for (const bed of beds) await bed.tsctl("stack", "rm", order);
    const [now, before] = seconds;
    figures.push(
      {
        what: `stack deploy --verify 1s, ${replicas} × ${order}, s`,
        value: spread(now),
        beside: `${spread(before)} without checks`,
      },
      {
        what: "the ratio",
        value: spread(
          now.map((one, at) => one / before[at]!),
          2,
        ),
        beside: "≤ 1.1",
      },
    );
  }
  return figures;
}

async function idle(): Promise<readonly Figure[]> {
  const flags = ["--replicas", String(IDLE_TASKS), "--constraint", ON_HOST2, "--stop-signal", "SIGKILL"];
  for (const [side, bed] of beds.entries()) {
    const { directory } = bed.cluster;
    const labels = Object.entries(SIDES[side]!).flatMap(([key, value]) => ["--label", `${key}=${value}`]);
    writeFileSync(join(directory, "index.html"), "x".repeat(50_000));
    await bed.createService(
      "idle",
      { host: "idle.test", certificate: "none" },
      [...flags, ...labels],
      ["busybox", "httpd", "-f", "-p", "8000", "-h", directory],
    );
  }
  await until("all tasks pass", async () => (await beds[0]!.checkResults("idle")).filter(passes).length === IDLE_TASKS);
  await pause(2 * INTERVAL_MS);
  const percents = async ({ cluster }: HttpsBed): Promise<readonly number[]> => {
    const all: number[] = [];
    while (all.length < ROUNDS) {
      const usedMs = processCpuMs(cluster.pid("host2"));
      await pause(INTERVAL_MS);
      all.push((100 * (processCpuMs(cluster.pid("host2")) - usedMs)) / INTERVAL_MS);
    }
    return all;
  };
  const [now, before] = await Promise.all([percents(beds[0]!), percents(beds[1]!)]);
  return [
    {
      what: `an idle agent with ${IDLE_TASKS} routed tasks, % of a core`,
      value: spread(now, 2),
      beside: `${spread(before, 2)} without checks`,
    },
    {
      what: "the difference",
      value: spread(
        now.map((one, at) => one - before[at]!),
        2,
      ),
      beside: "≤ 1",
    },
  ];
}

const PARTS = { hung, deployments, idle };
const asked = process.argv.slice(2);
const remove = async (): Promise<void> => void (await Promise.all(beds.map((bed) => bed.remove())));
removeOnSignal({ remove });
try {
  while (beds.length < SIDES.length) {
    const bed = await HttpsBed.start({
      tag: `b${beds.length}${process.pid % 10_000}`,
      hosts: ["host1", "host2"],
    });
    beds.push(bed);
    await bed.enable("--constraint", "node.hostname==host1");
  }
  const figures: Figure[] = [];
  for (const [name, part] of Object.entries(PARTS)) {
    if (asked.length === 0 || asked.includes(name)) figures.push(...(await part()));
  }
  printFigures(figures);
} finally {
  await remove();
}
