/**
 * Measures the HTTPS proxy on three nodes: from a label to valid HTTPS, a change of a route, and requests per second and transfers beside other
 * proxies. Usage: https.js [ROUNDS [PART…]], with the parts of PARTS.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { commandLine } from "../scripts/fabric/host-processes.js";
import { BUILD } from "../scripts/fabric/programs.js";
import { CLIENT, HttpsBed } from "../test/https/bed.js";
import type { Echo } from "../test/https/programs/backend.js";
import { startDelayRelay } from "./https/delay-relay.js";
import { Peers, RULES } from "./https/peers.js";
import { processCpuMs } from "./process-cpu.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const HOSTS = ["host1", "host2", "host3"];
const ROUNDS = Number(process.argv[2] ?? 10);
const LOAD_SECONDS = 3;
const CONNECTIONS = 32;
const ROUND_TRIP_MS = 50;
const PORTS = { ingress: 443, haproxy: 8443, traefik: 9443, traefikWithRules: 9444, traefikForTransfers: 9445 };
const TRAEFIK = join(BUILD, "docker-tools/bin/traefik");

const PAGE = Array.from({ length: 64 }, (_, id) => ({
  id,
  name: `item ${(id * 7919) % 1000}`,
  price: (id * 104_729) % 9973,
  isAvailable: id % 3 > 0,
}));

/** A backend that costs far less than a proxy. It answers with its own address, and /page with 4 kB of JSON. */
const FAST_BACKEND = `global
  nbthread 1
  maxconn 1000
defaults
  mode http
  timeout client 1m
frontend backend
  bind :8000
  http-request return status 200 content-type application/json string '${JSON.stringify(PAGE)}' if { path /page }
  http-request return status 200 content-type text/plain lf-string %[dst]:%[dst_port]
`;

const bed = await HttpsBed.start({ tag: `b${process.pid % 10_000}`, hosts: HOSTS, managers: HOSTS });
const { cluster } = bed;
removeOnSignal(cluster);

/** Returns the seconds from the start of a change until its effect, for each round. */
async function timed(
  prepare: (round: number) => Promise<void>,
  change: (round: number) => Promise<unknown>,
): Promise<readonly number[]> {
  const seconds: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    await prepare(round);
    const begun = performance.now();
    await change(round);
    seconds.push((performance.now() - begun) / 1000);
  }
  return seconds;
}

async function delays(): Promise<readonly Figure[]> {
  const created = await timed(
    (round) => bed.point(`new${round}.example.test`),
    async (round) => {
      await bed.createService(`new${round}`, { host: `new${round}.example.test` }, ["--detach"]);
      await bed.untilServed(`new${round}.example.test`);
    },
  );
  const name = (round: number) => `name${round}.example.test`;
  const labelled = await timed(
    (round) => bed.point(name(round)),
    (round) => Promise.all([bed.setLabel("new0", "host", name(round)), bed.untilServed(name(round))]),
  );
  const changed = await timed(
    async () => {
      await bed.setLabel("new0", "path", "/other");
      await bed.untilServed(name(ROUNDS - 1), { path: "/other" });
      await bed.untilServed(name(ROUNDS - 1), { holds: ({ status }) => status === 404 });
    },
    async (round) => {
      await bed.setLabel("new0", "path", `/v${round}`);
      await bed.untilServed(name(ROUNDS - 1), { path: `/v${round}` });
    },
  );
  await bed.tsctl("service", "rm", ...created.map((_, round) => `new${round}`));
  return [
    {
      what: "a new service with its labels: valid HTTPS on three nodes, s",
      value: spread(created, 2),
      beside: "target ≤ 5",
    },
    { what: "a new name of a running service: the same, s", value: spread(labelled, 2), beside: "target ≤ 5" },
    { what: "a changed route is in effect on three nodes, s", value: spread(changed, 2), beside: "target ≤ 1" },
  ];
}

/** Runs h2load on the client. @throws Error when a request fails */
async function load(url: string, flags: readonly string[]): Promise<{ requests: number; perSecond: number }> {
  const { stdout, stderr } = await bed.run(CLIENT, ["h2load", ...flags, url]);
  const requests = / 0 failed, 0 errored.*codes: ([1-9]\d*) 2xx, 0 3xx/s.exec(stdout)?.[1];
  if (requests === undefined) throw new Error(`${url}: ${stdout}${stderr}`);
  return { requests: Number(requests), perSecond: Number(/([\d.]+) req\/s/.exec(stdout)![1]) };
}

/** Routes a name to a task on each node, and runs the work with peers for those tasks. */
async function withPeers(
  service: string,
  create: (host: string) => Promise<void>,
  serverIn: (body: string) => string,
  work: (peers: Peers, host: string) => Promise<readonly Figure[]>,
): Promise<readonly Figure[]> {
  const host = `${service}.example.test`;
  await bed.point(host, ["host1"]);
  await create(host);
  const servers = new Set<string>();
  await bed.untilServed(host, {
    holds: ({ status, body }) => status === 200 && servers.add(serverIn(body)).size === HOSTS.length,
  });
  const peers = new Peers(cluster, "host1", host, [...servers]);
  try {
    return await work(peers, host);
  } finally {
    peers.stop();
    await bed.tsctl("service", "rm", service);
  }
}

function withFastTasks(
  service: string,
  labels: object,
  work: Parameters<typeof withPeers>[3],
): Promise<readonly Figure[]> {
  const config = join(cluster.directory, "backend.cfg");
  writeFileSync(config, FAST_BACKEND);
  const flags = ["--mode", "global", "--stop-signal", "SIGKILL"];
  const create = (host: string) =>
    bed.createService(service, { host, ...labels }, flags, ["haproxy", "-db", "-f", config]);
  return withPeers(service, create, String, work);
}

function untilAnswer(url: string, pattern: RegExp): Promise<unknown> {
  const ask = () => bed.curl("--insecure", "--header", "accept-encoding: gzip", "--include", url);
  return cluster.until(`${url} answers with ${pattern}`, async () => pattern.test(await ask()));
}

interface Peer {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
}

/** The CPU time of the HTTPS proxy includes that of its agent, which writes the access log. */
async function compareRates(host: string, path: string, peer: Peer, target: number): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  const own = [cluster.pid("host1"), ...cluster.taskProcesses("host1").filter((pid) => / -W /.test(commandLine(pid)))];
  const headers = path === "/" ? [] : ["--header=accept-encoding: gzip"];
  for (const [protocol, options] of Object.entries({ "HTTP/1.1": ["--h1"], "HTTP/2": [] })) {
    const flags = [...options, ...headers, `--clients=${CONNECTIONS}`, `--duration=${LOAD_SECONDS}`];
    const ownCpu: number[] = [];
    const peerCpu: number[] = [];
    const rate = async (port: number, pids: readonly number[], microseconds: number[]): Promise<number> => {
      const cpuMs = () => pids.reduce((sum, pid) => sum + processCpuMs(pid), 0);
      const beforeMs = cpuMs();
      const { requests, perSecond } = await load(`https://${host}:${port}${path}`, flags);
      microseconds.push(((cpuMs() - beforeMs) * 1000) / requests);
      return perSecond;
    };
    const { first, second, percent } = await pairs(
      ROUNDS,
      () => rate(PORTS.ingress, own, ownCpu),
      () => rate(peer.port, [peer.pid], peerCpu),
    );
    figures.push(
      {
        what: `requests per second, ${protocol}`,
        value: spread(first, 0),
        beside: `${peer.name} ${spread(second, 0)}`,
      },
      { what: "of that, in each pair, %", value: spread(percent, 0), beside: `target ≥ ${target}` },
      { what: "CPU time for a request, µs", value: spread(ownCpu, 0), beside: spread(peerCpu, 0) },
      {
        what: "requests per CPU second, of the peer's in each pair, %",
        value: spread(
          ownCpu.map((microseconds, at) => (100 * peerCpu[at]!) / microseconds),
          0,
        ),
        beside: "",
      },
    );
  }
  return figures;
}

function rates(): Promise<readonly Figure[]> {
  return withFastTasks("fast", {}, async (peers, host) => {
    const compare = async (name: string, port: number, pid: number, target: number) => {
      await untilAnswer(`https://${host}:${port}/`, /:8000$/);
      return compareRates(host, "/", { name, port, pid }, target);
    };
    const byHand = await compare("HAProxy by hand", PORTS.haproxy, await peers.startHaproxy(PORTS.haproxy), 90);
    if (!existsSync(TRAEFIK)) return byHand;
    return [
      ...byHand,
      ...(await compare("Traefik 3", PORTS.traefik, await peers.startTraefik(TRAEFIK, PORTS.traefik), 170)),
    ];
  });
}

/** With headers, compression and the access log. */
async function rules(): Promise<readonly Figure[]> {
  await bed.enable("--access-log");
  const figures = await withFastTasks("rules", RULES, async (peers, host) => {
    const port = PORTS.traefikWithRules;
    const pid = await peers.startTraefik(TRAEFIK, port, true);
    const hasAll = /(?=.*content-encoding: gzip)(?=.*strict-transport-security)(?=.*x-frame-options)/s;
    for (const one of [PORTS.ingress, port]) await untilAnswer(`https://${host}:${one}/page`, hasAll);
    return compareRates(host, "/page", { name: "Traefik 3", port, pid }, 150);
  });
  return figures.map((figure) => ({ ...figure, what: `with rules and a log: ${figure.what}` }));
}

/** By HTTP/2 on one connection, with a delay. */
function transfers(): Promise<readonly Figure[]> {
  const upload = (bytes: number): string => {
    const file = join(cluster.directory, `upload-${bytes}`);
    writeFileSync(file, Buffer.alloc(bytes));
    return `--data=${file}`;
  };
  const cases: readonly (readonly [what: string, path: string, streams: number, ...flags: string[]])[] = [
    ["an upload of 20 MB", "/", 1, upload(20e6)],
    ["8 uploads of 5 MB at once", "/", 8, upload(5e6)],
    ["a download of 20 MB", "/bytes/20000000", 1],
    ["100 downloads of 200 kB at once", "/bytes/200000", 100],
  ];
  const create = (host: string) => bed.createService("files", { host }, ["--mode", "global"]);
  const serverIn = (body: string) => `${(JSON.parse(body) as Echo).address}:8000`;
  return withPeers("files", create, serverIn, async (peers, host) => {
    const ports = [PORTS.ingress, PORTS.traefikForTransfers] as const;
    await peers.startTraefik(TRAEFIK, ports[1]);
    await untilAnswer(`https://${host}:${ports[1]}/`, /bodyBytes/);
    const { namespace } = cluster.host(CLIENT);
    const { address } = cluster.host("host1");
    const relays = await Promise.all(ports.map((port) => startDelayRelay(namespace, { address, port }, ROUND_TRIP_MS)));
    const figures: Figure[] = [];
    for (const [what, path, streams, ...flags] of cases) {
      // The windows are about those of Chromium.
      const all = [...flags, `--requests=${streams}`, `--max-concurrent-streams=${streams}`, "-w22", "-W24"];
      const seconds = async (port: number) =>
        streams / (await load(`https://${host}:${port}${path}`, [...all, `--connect-to=127.0.0.1:${port}`])).perSecond;
      const { first, second } = await pairs(
        ROUNDS,
        () => seconds(ports[0]),
        () => seconds(ports[1]),
      );
      figures.push({
        what: `${what}, at ${ROUND_TRIP_MS} ms, s`,
        value: spread(first, 2),
        beside: `Traefik 3 ${spread(second, 2)}`,
      });
    }
    for (const relay of relays) relay.close();
    return figures;
  });
}

const PARTS = { delays, rates, ...(existsSync(TRAEFIK) && { transfers, rules }) };

try {
  if (!existsSync(TRAEFIK)) console.log("Traefik is left out: bash scripts/setup/fetch-docker-tools.sh downloads it");
  const chosen = process.argv.slice(3);
  const unknown = chosen.find((name) => !(name in PARTS));
  if (unknown !== undefined) throw new Error(`no part "${unknown}": use ${Object.keys(PARTS).join(", ")}`);
  await bed.enable();
  const figures: Figure[] = [];
  for (const [name, part] of Object.entries(PARTS)) {
    if (chosen.length === 0 || chosen.includes(name)) figures.push(...(await part()));
  }
  printFigures(figures);
} finally {
  await bed.remove();
}
