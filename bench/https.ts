/** Measures the ingress on three nodes: from a label to valid HTTPS, a change of a route, and requests per second beside other proxies. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "../scripts/fabric/programs.js";
import { CLIENT, HttpsBed } from "../test/https/bed.js";
import { Peers } from "./https/peers.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const HOSTS = ["host1", "host2", "host3"];
/** An argument of this program sets another number. */
const ROUNDS = Number(process.argv[2] ?? 10);
const LOAD_SECONDS = 3;
const CONNECTIONS = 32;
const FAST = "fast.example.test";
const PORTS = { ingress: 443, haproxy: 8443, traefik: 9443 };
const TRAEFIK = join(BUILD, "docker-tools/bin/traefik");

/** A backend that costs far less than a proxy. It answers with its own address. */
const FAST_BACKEND = `global
  nbthread 1
  maxconn 1000
defaults
  mode http
  timeout client 1m
frontend backend
  bind :8000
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

/** @returns requests per second @throws Error when one fails */
async function rate(port: number, flags: readonly string[]): Promise<number> {
  const load = ["h2load", ...flags, `--clients=${CONNECTIONS}`, `--duration=${LOAD_SECONDS}`];
  const { stdout, stderr } = await bed.run(CLIENT, [...load, `https://${FAST}:${port}/`]);
  if (!/ 0 failed, 0 errored.*codes: [1-9]\d* 2xx, 0 3xx/s.test(stdout))
    throw new Error(`port ${port}: ${stdout}${stderr}`);
  return Number(/([\d.]+) req\/s/.exec(stdout)![1]);
}

async function rates(): Promise<readonly Figure[]> {
  const config = join(cluster.directory, "backend.cfg");
  writeFileSync(config, FAST_BACKEND);
  await bed.point(FAST, ["host1"]);
  const flags = ["--mode", "global", "--stop-signal", "SIGKILL"];
  await bed.createService("fast", { host: FAST }, flags, ["haproxy", "-db", "-f", config]);
  const servers = new Set<string>();
  await bed.untilServed(FAST, {
    holds: ({ status, body }) => status === 200 && servers.add(body).size === HOSTS.length,
  });
  const peers = new Peers(cluster, "host1", FAST, [...servers]);
  const figures: Figure[] = [];
  const compare = async (peer: string, port: number, target: number) => {
    await cluster.until(`${peer} answers`, async () =>
      servers.has(await bed.curl("--insecure", `https://${FAST}:${port}/`)),
    );
    for (const [protocol, options] of Object.entries({ "HTTP/1.1": ["--h1"], "HTTP/2": [] })) {
      const { first, second, percent } = await pairs(
        ROUNDS,
        () => rate(PORTS.ingress, options),
        () => rate(port, options),
      );
      figures.push(
        { what: `requests per second, ${protocol}`, value: spread(first, 0), beside: `${peer} ${spread(second, 0)}` },
        { what: "of that, in each pair, %", value: spread(percent, 0), beside: `target ≥ ${target}` },
      );
    }
  };
  try {
    await peers.startHaproxy(PORTS.haproxy);
    await compare("HAProxy by hand", PORTS.haproxy, 95);
    if (existsSync(TRAEFIK)) {
      await peers.startTraefik(TRAEFIK, PORTS.traefik);
      await compare("Traefik 3", PORTS.traefik, 100);
    } else console.log("Traefik is left out: bash scripts/setup/fetch-docker-tools.sh downloads it");
    return figures;
  } finally {
    peers.stop();
  }
}

try {
  await bed.enable();
  printFigures([...(await delays()), ...(await rates())]);
} finally {
  await bed.remove();
}
