/**
 * Tests that a published port behaves like a port of the host. The same server listens on both, and a client behind a
 * router does the same with each. What works with the host's works with the published one, and with no more
 * retransmissions, apart from the exceptions that docs/reference/ports.md lists.
 */
import { existsSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import type { DataPlaneOptions } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { seededRandom } from "../../chance.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { nextSourcePort } from "../../kernel/source-port.js";
import { rounds } from "../../soak.js";
import { type Exchange, retransmissions, serve, succeeds } from "./differential/exchange.js";
import { type Family, HOST_ADDRESSES, Internet, nft, type Path } from "./differential/internet.js";
import {
  hostsOf,
  mayReach,
  type Placement,
  place,
  publishServices,
  SERVICE_NAMES,
  SERVICES,
  type ServiceName,
  TARGET_PORT,
} from "./differential/services.js";
import { type MeshHosts, withMeshHosts } from "./mesh-hosts.js";

interface Trial extends Path, Placement, Pick<Exchange, "protocol" | "requestBytes" | "answerBytes"> {
  readonly service: ServiceName;
  readonly family: Family;
  readonly address: keyof typeof HOST_ADDRESSES;
  /** Whether the host's firewall is reloaded as the client begins. */
  readonly reloads: boolean;
}

const OWN_PORT = 7000;
/** A trial that the host's own port does not pass in its time says nothing, so that time can be short. */
const LIMITS_MS = { own: 1000, published: 10_000 };
/** A busy machine causes a retransmission now and then, and a fault does so every time. */
const ATTEMPTS = 4;
const MESH_MTUS = { none: 1450, ipsec: 1416, wireguard: 1390 };
const FIREWALL = `flush ruleset; table inet site { chain input { type filter hook input priority 0;
  ct state established accept; }; }`;

const PLAIN: Trial = {
  service: "mesh",
  protocol: "tcp",
  family: 4,
  address: "first",
  requestBytes: 100,
  answerBytes: 100,
  clientMtu: 1500,
  uplinkMtu: 1500,
  dropsIcmp: true,
  reloads: false,
  tasks: "remote",
  prefersSameNode: false,
};
/** These are tried with every seed. */
const FIXED: readonly Partial<Trial>[] = [
  { requestBytes: 2000 },
  { answerBytes: 5000, dropsIcmp: false },
  { service: "native", family: 6, requestBytes: 5000, answerBytes: 5000 },
  { service: "vpn", requestBytes: 5000, answerBytes: 5000 },
  { service: "host", uplinkMtu: 1400, requestBytes: 5000, answerBytes: 5000 },
  { protocol: "udp", family: 6 },
  { protocol: "udp", family: 6, address: "second" },
  { protocol: "udp", service: "macvlan" },
  { address: "second uplink" },
  { service: "hostnative", family: 6, address: "second uplink" },
  { protocol: "udp", service: "native", family: 6, uplinkMtu: 1400, answerBytes: 1390 },
  { protocol: "udp", address: "second uplink", clientMtu: 1280, dropsIcmp: false, answerBytes: 1340 },
  { protocol: "udp", reloads: true },
  { protocol: "udp", service: "hostnative", family: 6, reloads: true },
  { tasks: "local", uplinkMtu: 1400, requestBytes: 5000, answerBytes: 5000 },
  { tasks: "local", address: "second uplink" },
  { tasks: "local", family: 6 },
  { tasks: "local", service: "native", family: 6, uplinkMtu: 1400, requestBytes: 5000, answerBytes: 5000 },
  { tasks: "local", answerBytes: 5000, clientMtu: 1280, dropsIcmp: false, reloads: true },
  { tasks: "both", prefersSameNode: true, service: "macvlan" },
  { tasks: "remote", prefersSameNode: true },
];

function randomTrial(random: () => number): Trial {
  const pick = <const Value>(...values: readonly Value[]): Value => values[Math.floor(random() * values.length)]!;
  const protocol = pick("tcp", "udp");
  const size = (): number => pick(100, 1300 + Math.floor(random() * 200), 3000, protocol === "tcp" ? 40_000 : 1200);
  return {
    service: pick(...SERVICE_NAMES),
    protocol,
    family: pick(4, 6),
    address: pick("first", "second", "second uplink"),
    requestBytes: size(),
    answerBytes: size(),
    clientMtu: pick(1500, 1500, 1492, 1280),
    uplinkMtu: pick(1500, 1500, 1492, 1400),
    dropsIcmp: pick(true, false),
    reloads: random() < 0.1,
    tasks: pick("remote", "local", "both"),
    prefersSameNode: pick(true, false),
  };
}

function isException(trial: Trial, meshMtu: number): boolean {
  const { protocol, service, family, requestBytes, answerBytes, clientMtu, uplinkMtu, dropsIcmp } = trial;
  if (protocol === "tcp") return false;
  const needsSmallFragments = family === 6 && clientMtu < Math.min(uplinkMtu, answerBytes + 48);
  if (needsSmallFragments && service.endsWith("native") && existsSync("/proc/sys/net/bridge")) return true;
  if ("isHostMode" in SERVICES[service]) return false;
  if (service === "vpn") return true;
  const packetBytes = requestBytes + (family === 4 ? 28 : 48);
  const mayFragment = family === 4 ? packetBytes > clientMtu : service !== "native";
  return dropsIcmp && !mayFragment && Math.min(packetBytes, clientMtu) > meshMtu;
}

/** @returns the retransmissions at both ends; undefined if the exchange has failed */
async function attempt(
  mesh: MeshHosts,
  internet: Internet,
  trial: Trial,
  side: keyof typeof LIMITS_MS,
): Promise<number | undefined> {
  const { service, family, address, protocol, reloads } = trial;
  const entry = mesh.hosts[0]!;
  const { namespace } = entry.host;
  const exchange: Exchange = {
    ...trial,
    from: { address: internet.newClient(family), port: nextSourcePort() },
    to: { address: HOST_ADDRESSES[address][family], port: side === "own" ? OWN_PORT : SERVICES[service].port },
  };
  if (reloads && side === "published") {
    await entry.whilePaused(async () => {
      nft(namespace, FIREWALL);
      if (protocol === "udp") await succeeds(internet.far, exchange, 1);
    });
    await until("the rules are back", () => nft(namespace, "list tables").includes("ip6 tswarm\n"));
  }
  const ends = [internet.far, namespace, ...hostsOf(mesh, service).map((host) => host.sandbox(service))];
  const count = (): number => (protocol === "tcp" ? ends.reduce((sum, name) => sum + retransmissions(name), 0) : 0);
  const before = count();
  return (await succeeds(internet.far, exchange, LIMITS_MS[side])) ? count() - before : undefined;
}

function compare(
  t: ExecutionContext,
  tag: string,
  options: Partial<DataPlaneOptions>,
  encryption?: NetworkFacts["encryption"],
): Promise<void> {
  const run = async (mesh: MeshHosts): Promise<void> => {
    const { namespace } = mesh.hosts[0]!.host;
    using internet = new Internet(namespace);
    await publishServices(mesh, encryption);
    // Only a UDP socket that is bound to an address answers from it.
    for (const address of Object.values(HOST_ADDRESSES).flatMap(Object.values))
      t.teardown(await serve(namespace, { address, port: OWN_PORT }));
    /** The index of the host whose task has had the last request. */
    let reached = 0;
    for (const name of SERVICE_NAMES) {
      for (const [at, host] of hostsOf(mesh, name).entries()) {
        const note = (): void => {
          reached = at;
        };
        for (const address of ["0.0.0.0", "::"])
          t.teardown(await serve(host.sandbox(name), { address, port: TARGET_PORT }, note));
      }
    }
    const random = seededRandom();
    const trials = [
      ...FIXED.map((trial) => ({ ...PLAIN, ...trial })),
      ...Array.from({ length: rounds(60, 1000) }, () => randomTrial(random)),
    ].filter((trial) => !isException(trial, MESH_MTUS[encryption ?? "none"]));
    const faults: string[] = [];
    let compared = 0;
    for (const trial of trials) {
      internet.shape(trial);
      const own = await attempt(mesh, internet, trial, "own");
      if (own === undefined) continue;
      compared++;
      await place(mesh, trial);
      let published: number | undefined = Number.POSITIVE_INFINITY;
      for (let left = ATTEMPTS; left > 0 && published !== undefined && published > own; left--)
        published = await attempt(mesh, internet, trial, "published");
      if (published === undefined) faults.push(`no answer: ${JSON.stringify(trial)}`);
      else if (published > own) faults.push(`${published} retransmissions: ${JSON.stringify(trial)}`);
      else if (!mayReach(trial.service, reached, trial)) faults.push(`the wrong task: ${JSON.stringify(trial)}`);
      if (faults.length === FIXED.length) break;
    }
    t.deepEqual(faults, []);
    t.log(`${compared} of ${trials.length} trials worked with the host's own port`);
    t.true(compared > trials.length / 2);
    await mesh.hosts[0]!.teardown();
    for (const family of ["-4", "-6"]) t.notRegex(mesh.run(namespace, ["ip", family, "rule"]), /proto 116/);
  };
  return withMeshHosts(t, tag, 2, run, [options, options]);
}

const TITLE = "a published port behaves like a port of the host";
const NEEDS = ["nftables", "vxlan"] as const;

kernelTest.serial(TITLE, { needs: NEEDS }, (t) => compare(t, "da", {}));
kernelTest.serial(`${TITLE}, with IPVS`, { needs: ["ipvs-nftables", ...NEEDS], long: true }, (t) =>
  compare(t, "db", { loadBalancer: "ipvs" }),
);
kernelTest.serial(`${TITLE}, through WireGuard`, { needs: ["wireguard", ...NEEDS], long: true }, (t) =>
  compare(t, "dc", {}, "wireguard"),
);
kernelTest.serial(`${TITLE}, through IPsec`, { needs: ["esp", "xfrm-interface", ...NEEDS], long: true }, (t) =>
  compare(t, "dd", {}, "ipsec"),
);
