/** Compares the real kernel with a plain model of the allow lists, which shares no code with the product. */
import type { ExecutionContext } from "ava";
import { kernelTest } from "../../../kernel/kernel-test.js";
import { rounds } from "../../../soak.js";
import type { Family } from "../differential/internet.js";
import { SERVICES } from "../differential/services.js";
import type { Call } from "./calls.js";
import { type Choose, seededChoice } from "./choice.js";
import { compareNames } from "./generated-names.js";
import { admits, type Entry, label, reaches } from "./model.js";
import { PROXY_PORT, withNameSite } from "./name-site.js";
import { LISTED, type Site, WORLD, WORLD_PORTS, withSite } from "./site.js";

const CALLS_PER_LIST = 20;
const PREFIXES = [
  ...["198.18.0.0/32", "198.18.0.1/32", "198.18.0.0/31", "198.18.0.0/24", "198.18.0.128/25", "198.18.1.0/24"],
  ...["198.18.0.0/15", "10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.99.11/32", "192.168.99.12/32"],
  ...["192.168.99.0/24", "0.0.0.0/0", "128.0.0.0/1", "2001:db8:f::/128", "2001:db8:f::/127", "2001:db8:f::/64"],
  ...["2001:db8:f::8000/113", "2001:db8:f::/48", "2001:db8::12/128", "2001:db8::/32", "fd99::/16", "::/0"],
];

function randomList(pick: Choose, word: string, ports: readonly (readonly [number, number])[]): readonly Entry[] {
  if (pick(0, 1, 2, 3, 4, 5, 6, 7) === 0) return [{ addresses: "none" }];
  return Array.from({ length: pick(1, 2, 4, 7) }, () => {
    const addresses = pick(word, pick(...PREFIXES), pick(...PREFIXES), pick(...PREFIXES));
    const isForAll = addresses !== "none" && pick(true, false);
    return isForAll ? { addresses } : { addresses, ports: pick(...ports), protocol: pick(undefined, "tcp", "udp") };
  });
}

/** Returns a call of a published port on the first host, with the address by which its list judges it. */
function incoming(site: Site, pick: Choose): { call: Call; client: string | undefined } {
  const { first, second } = site;
  const family = pick<Family>(4, 6);
  const base = {
    protocol: pick("tcp", "udp"),
    to: site.addressOf(first, family),
    port: SERVICES[pick(...LISTED)].port,
  };
  const from = pick(...WORLD[family]);
  const outside = { call: { ...base, namespace: site.world, from }, client: from };
  const local = family === 4 ? site.addressOf(first, 4) : "fd3c:9a51:7be2::1";
  return pick<{ call: Call; client: string | undefined }>(
    ...[outside, outside, outside, outside],
    { call: { ...base, namespace: first.host.namespace }, client: undefined },
    { call: { ...base, namespace: second.host.namespace }, client: site.addressOf(second, family) },
    { call: { ...base, namespace: second.sandbox("caller") }, client: site.addressOf(second, family) },
    // The tasks with ports have no way out by IPv6.
    { call: { ...base, namespace: first.sandbox(family === 4 ? pick("caller", "native") : "caller") }, client: local },
  );
}

function outgoing(site: Site, pick: Choose): Call {
  const family = pick<Family>(4, 6);
  const nodes = site.mesh.hosts.map((host) => site.addressOf(host, family));
  const namespace = site.first.sandbox(family === 4 ? pick("caller", "mesh") : "caller");
  return { namespace, protocol: pick("tcp", "udp"), to: pick(...WORLD[family], ...nodes), port: pick(...WORLD_PORTS) };
}

async function compare(t: ExecutionContext, site: Site): Promise<void> {
  const pick = seededChoice();
  const nodeAddresses = ([4, 6] as const).flatMap((family) =>
    site.mesh.hosts.map((host) => site.addressOf(host, family)),
  );
  const edge = { nodeAddresses, proxyPorts: [{ protocol: "tcp", port: PROXY_PORT }] } as const;
  const faults: string[] = [];
  const counts = { answered: 0, refused: 0 };
  const check = async (call: Call, isAllowed: boolean, lists: object) => {
    const message = `call ${counts.answered + counts.refused}`;
    const outcome = await site.ask(call, message);
    counts[isAllowed ? "answered" : "refused"]++;
    const isRefused = ["ECONNREFUSED", "EPERM"].includes(outcome) && !site.received.includes(message);
    if (isAllowed ? outcome !== "answered" : !isRefused) faults.push(`${outcome}: ${JSON.stringify([call, lists])}`);
  };
  for (let left = rounds(400, 2000); left > 0 && faults.length < 5; left -= 2 * CALLS_PER_LIST) {
    const clients = randomList(pick, "none", [
      [8080, 8080],
      [8081, 8084],
      [8085, 9000],
      [1, 8081],
    ]);
    const destinations = randomList(pick, "public", [
      [443, 443],
      [442, 443],
      [444, 65535],
    ]);
    const placement = { tasks: pick("remote", "local", "both"), prefersSameNode: pick(true, false) };
    const from = { allowFrom: label(clients), ...placement };
    await site.set(from);
    for (let made = 0; made < CALLS_PER_LIST; made++) {
      const { call, client } = incoming(site, pick);
      await check(call, client === undefined || admits(clients, call, client), from);
    }
    const to = { allowTo: { list: label(destinations), ...edge } };
    await site.set({ ...to, ...placement });
    for (let made = 0; made < CALLS_PER_LIST; made++) {
      const call = outgoing(site, pick);
      await check(call, reaches(destinations, call, nodeAddresses), to);
    }
    // Answers to clients pass whatever the task may call.
    const { call } = incoming(site, pick);
    await check({ ...call, namespace: site.world, from: undefined, port: SERVICES.mesh.port }, true, to);
  }
  t.deepEqual(faults, []);
  t.log(counts);
  t.true(Math.min(counts.answered, counts.refused) > 20);
}

const TITLE = "the kernel agrees with a plain model of the lists";

kernelTest.serial(TITLE, { needs: ["nftables", "vxlan"] }, (t) => withSite(t, "la", {}, (site) => compare(t, site)));
kernelTest.serial(`${TITLE}, with IPVS`, { needs: ["ipvs-nftables", "nftables", "vxlan"], long: true }, (t) =>
  withSite(t, "lb", { loadBalancer: "ipvs" }, (site) => compare(t, site)),
);
kernelTest.serial(
  "the kernel and the resolver agree with a plain model of lists with names",
  { needs: ["nftables", "ipv6", "native-speed"] },
  (t) => withNameSite(t, "li", (site) => compareNames(t, site, rounds(400, 2000))),
);
