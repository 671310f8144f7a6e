/** Measures what a client behind a router gets from a published port, beside a cluster of the previous release in the same run. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../scripts/fabric/cluster.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { succeeds } from "../test/agent/mesh/differential/exchange.js";
import { HOST_ADDRESSES, Internet, nft } from "../test/agent/mesh/differential/internet.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { nextSource } from "../test/kernel/source-port.js";
import { type Figure, printFigures, spread } from "./table.js";
import { pairs } from "./traffic.js";

const PAIRS = 12;
const ADDRESS = HOST_ADDRESSES.first[4];
const CONNECTIONS = join(import.meta.dirname, "new-connections.js");
/** HTTPS on port 443, and an echo of datagrams on port 7. */
const SERVER = `const pem = process.env.PEM;
  https.createServer({ key: pem, cert: pem }, (_, response) => response.end()).listen(443);
  const udp = dgram.createSocket("udp4", (bytes, { port, address }) => udp.send(bytes, port, address)).bind(7);`;

/** The names make the certificate as long as a real chain. */
const NAMES = Array.from({ length: 100 }, (_, index) => `DNS:host${index}.example.com`).join();
const REQUEST = `req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=web -addext subjectAltName=${NAMES}`;
const PEM = execFileSync("openssl", REQUEST.split(" "), { encoding: "utf8", stdio: "pipe" });

interface Site {
  readonly cluster: Cluster;
  readonly internet: Internet;
}

async function withSite(tag: string, build: string | undefined, work: (site: Site) => Promise<void>): Promise<void> {
  const cluster = await Cluster.start({ tag, hosts: ["host1", "host2"], build });
  try {
    using internet = new Internet(cluster.host("host1").namespace);
    const create = (name: string, host: string, flags: string, ...command: readonly string[]): string =>
      cluster.control([
        ...`service create --name ${name} --constraint node.hostname==${host} ${flags}`.split(" "),
        ...["--env", `PEM=${PEM}`, "--", ...command],
      ]);
    create("stream", "host2", "-p 5201:5201", "iperf3", "-s");
    create("connections", "host2", "-p 5202:5202", process.execPath, CONNECTIONS, "server", "5202");
    create("mesh", "host2", "-p 8443:443 -p 7:7/udp", process.execPath, "-e", SERVER);
    create("direct", "host1", "-p mode=host,published=9443,target=443", process.execPath, "-e", SERVER);
    await work({ cluster, internet });
  } finally {
    await cluster.remove();
  }
}

function ask({ internet }: Site, ...command: readonly string[]): string {
  return execFileSync("ip", ["netns", "exec", internet.far, ...command], { encoding: "utf8" });
}

async function handshakeMs(site: Site, port: number): Promise<number> {
  const flags = ["-sk", "--interface", site.internet.newClient(4), "-w", "%{time_appconnect}"];
  return 1000 * Number(ask(site, "curl", ...flags, `https://${ADDRESS}:${port}/`));
}

async function gigabits(site: Site): Promise<number> {
  return JSON.parse(ask(site, "iperf3", "-c", ADDRESS, "-t", "1", "-J")).end.sum_received.bits_per_second / 1e9;
}

async function connections(site: Site): Promise<number> {
  return Number(ask(site, process.execPath, CONNECTIONS, "client", "5202", ADDRESS, "1"));
}

async function outageMs({ cluster, internet }: Site): Promise<number> {
  // Reloads come at any moment between two of the agent's checks.
  await sleep(1000 + Math.random() * 1000);
  nft(cluster.host("host1").namespace, "flush ruleset");
  const startedMs = performance.now();
  const echo = { protocol: "udp", to: { address: ADDRESS, port: 7 }, requestBytes: 8, answerBytes: 8 } as const;
  while (!(await succeeds(internet.far, { ...echo, from: nextSource(ADDRESS) }, 10))) {
    if (performance.now() - startedMs > 60_000) throw new Error("the port has not returned");
  }
  return performance.now() - startedMs;
}

await withSite("brold", releasedBuild(), (before) =>
  withSite("brnew", undefined, async (now) => {
    const figures: Figure[] = [];
    const add = (what: string, peer: string, { first, second, percent }: Awaited<ReturnType<typeof pairs>>): void => {
      figures.push({ what, value: spread(first), beside: `${peer} ${spread(second)}; ${spread(percent)} % of that` });
    };
    for (const [name, site] of Object.entries({ "": now, [` in ${PREVIOUS_RELEASE}`]: before })) {
      const times = await pairs(
        4 * PAIRS,
        () => handshakeMs(site, 8443),
        () => handshakeMs(site, 9443),
      );
      add(`ms of a new client's TLS handshake${name}`, "host mode", times);
    }
    for (const [what, measure] of [
      ["Gbit/s of one stream", gigabits],
      ["ms from a flush until a port answers", outageMs],
      ["new connections a second", connections],
    ] as const) {
      add(
        what,
        PREVIOUS_RELEASE,
        await pairs(
          PAIRS,
          () => measure(now),
          () => measure(before),
        ),
      );
    }
    printFigures(figures);
  }),
);
