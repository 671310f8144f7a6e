/** Follows the allow lists through changes, restarts and reloads of the host's firewall, on the real kernel. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { until } from "../../../../scripts/fabric/poll.js";
import { ItemState } from "../../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../../kernel/kernel-test.js";
import { ip, nft } from "../differential/internet.js";
import { SERVICES } from "../differential/services.js";
import type { Call } from "./calls.js";
import { LISTED, type Lists, type Site, withSite } from "./site.js";

const NEEDS = { needs: ["nftables", "vxlan"] } as const;
const FRIEND = { 4: "198.18.0.1", 6: "2001:db8:f::1" } as const;
const STRANGER = { 4: "198.19.7.7", 6: "2001:db8:e::7" } as const;
const FAMILIES = [4, 6] as const;
const PROTOCOLS = ["tcp", "udp"] as const;
/** How long a call that must fail is given. A slow machine cannot fail the test by it. */
const SILENCE_MS = 300;

function lists(...addresses: readonly string[]): Lists {
  const list = addresses.join();
  return { allowFrom: list, allowTo: { list, nodeAddresses: [], proxyPorts: [] } };
}

const FRIENDS = lists(...Object.values(FRIEND));
const ALL = lists(...Object.values(FRIEND), ...Object.values(STRANGER));

/** Returns a call on each way between the first host's tasks and a place in the world. */
function allCalls(
  site: Site,
  place: Readonly<Record<4 | 6, string>>,
  protocols: readonly Call["protocol"][] = PROTOCOLS,
): readonly Call[] {
  return FAMILIES.flatMap((family) =>
    protocols.flatMap((protocol) => [
      ...LISTED.map((name) => {
        const to = site.addressOf(site.first, family);
        return { namespace: site.world, from: place[family], protocol, to, port: SERVICES[name].port };
      }),
      { namespace: site.first.sandbox("caller"), protocol, to: place[family], port: 443 },
    ]),
  );
}

function outcomes(site: Site, calls: readonly Call[], ...rest: [string?, number?]): Promise<readonly string[]> {
  return Promise.all(calls.map((call) => site.ask(call, ...rest))).then((all) => [...new Set(all)].sort());
}

/** A flush in the middle of a pass lets that pass restore the rules, and only the next one the guards of the ports. */
async function untilRestored({ first }: Site): Promise<void> {
  await until("the rules are back", () => {
    const tables = nft(first.host.namespace, "list tables");
    return tables.includes("ip6 tswarm\n") && tables.includes("netdev tswarm-sources\n");
  });
}

kernelTest.serial("nothing forbidden passes during changes, restarts and flushes", NEEDS, (t) =>
  withSite(t, "lc", {}, async (site) => {
    const { namespace } = site.first.host;
    await site.set(FRIENDS);
    // After a flush nothing is translated, but a task still reaches its own host.
    const toHost = PROTOCOLS.map((protocol) => ({
      namespace: site.first.sandbox("caller"),
      protocol,
      to: site.first.host.address,
      port: 443,
    }));
    const forbidden = [...allCalls(site, STRANGER), ...toHost];
    let [isOver, rounds] = [false, 0];
    const trying = (async () => {
      for (; !isOver; rounds++) await outcomes(site, forbidden, "forbidden", 30);
    })();
    const someRounds = (goal = rounds + 3) => until("the strangers have tried", () => rounds >= goal);
    try {
      for (let round = 0; round < 2; round++) {
        await site.set({ ...lists(...Object.values(FRIEND), `198.18.1.${round}:8080-8084`), tasks: "local" });
        await site.set(FRIENDS);
        await site.restart(FRIENDS);
        // As after a reboot, the data plane starts without any rule.
        await site.restart(FRIENDS, () => nft(namespace, "flush ruleset"));
        await site.first.whilePaused(async () => {
          nft(namespace, "flush ruleset");
          await someRounds();
        });
        await untilRestored(site);
        nft(namespace, "flush ruleset");
        await untilRestored(site);
        await someRounds();
      }
    } finally {
      isOver = true;
      await trying;
    }
    t.deepEqual(await outcomes(site, allCalls(site, FRIEND)), ["answered"]);
    t.false(site.received.includes("forbidden"));
    t.log(`${rounds * forbidden.length} forbidden calls`);
  }),
);

kernelTest.serial("a narrower list ends the connections that it no longer allows, also idle ones", NEEDS, (t) =>
  withSite(t, "ld", {}, async (site) => {
    await site.set(ALL);
    const openAll = (calls: readonly Call[]) =>
      Promise.all(
        calls.map(async (call) => {
          const { socket, send } = await site.open(call);
          t.teardown(() => void ("destroy" in socket ? socket.destroy() : socket.close()));
          const answer = () => once(socket, call.protocol === "tcp" ? "data" : "message");
          const name = JSON.stringify(call);
          const ask = (message: string) =>
            Promise.all([answer(), send(message)]).then(
              () => "answered",
              ({ code }) => String(code),
            );
          t.is(await ask(name), "answered", name);
          return { socket, ask, name };
        }),
      );
    const friends = await openAll(allCalls(site, FRIEND));
    const idle = await openAll(allCalls(site, STRANGER, ["tcp"]));
    const flows = await openAll(allCalls(site, STRANGER, ["udp"]));
    await site.set(FRIENDS);
    for (const { socket, name } of idle) {
      const ends = [socket as Socket, site.accepted.get(name)!];
      await until(`both ends of ${name} are closed`, () => ends.every(({ destroyed }) => destroyed));
    }
    for (const { ask, name } of flows) t.regex(await ask("forbidden"), /^(ECONNREFUSED|EPERM)$/, name);
    for (const { ask, name } of friends) t.is(await ask("?"), "answered", name);
    await site.set(ALL);
    for (const { ask, name } of flows) t.is(await ask("?"), "answered", name);
    t.false(site.received.includes("forbidden"));
  }),
);

kernelTest.serial("the host holds the list against a task that removes its rules and forges its address", NEEDS, (t) =>
  withSite(t, "le", {}, async (site) => {
    const sandbox = site.first.sandbox("caller");
    const toWorld = (from?: string): Call[] =>
      PROTOCOLS.map((protocol) => ({ namespace: sandbox, from, protocol, to: STRANGER[4], port: 443 }));
    const own = /inet (\d+\.\d+)\./.exec(site.mesh.run(sandbox, ["ip", "-4", "address", "show", "eth0"]))![1];
    const forged = `${own}.0.200`;
    const forge = () => ip(sandbox, 4, `address replace ${forged}/32 dev eth0`);
    await site.first.whilePaused(async () => {
      forge();
      t.deepEqual(await outcomes(site, toWorld(forged)), ["answered"], "a task without a list can forge");
    });
    await site.set(FRIENDS);
    for (const reloads of [false, true]) {
      if (reloads) nft(site.first.host.namespace, "flush ruleset");
      await untilRestored(site);
      await site.first.whilePaused(async () => {
        forge();
        nft(sandbox, "flush ruleset");
        const six = toWorld().map((call) => ({ ...call, to: STRANGER[6] }));
        const toHost = toWorld().map((call) => ({ ...call, to: site.first.host.address }));
        const calls = [...toWorld(), ...toWorld(forged), ...six, ...toHost];
        t.deepEqual(await outcomes(site, calls, "forbidden", SILENCE_MS), ["silent"]);
        t.is(await site.ask({ ...toWorld()[0]!, to: FRIEND[4] }), "answered");
      });
    }
    t.false(site.received.includes("forbidden"));
  }),
);

kernelTest.serial("refusals are counted and named, and the rules go with the lists", NEEDS, (t) =>
  withSite(t, "lf", {}, async (site) => {
    const { first } = site;
    const ruleset = () => nft(first.host.namespace, "list ruleset");
    await site.set({});
    const plain = ruleset();
    const many = Array.from({ length: 10_000 }, (_, at) => `11.${at >> 7}.${(at & 127) * 2}.0/24`);
    await site.set(lists(...Object.values(FRIEND), ...many));
    t.deepEqual(await outcomes(site, allCalls(site, FRIEND)), ["answered"]);
    t.deepEqual(await outcomes(site, allCalls(site, STRANGER, ["tcp"])), ["ECONNREFUSED"]);
    const recent = async (serviceId: string) =>
      (await first.recentRefusals(serviceId))
        .map(({ address, protocol, port }) => `${address} ${port}/${protocol}`)
        .sort();
    const ports = { mesh: 8080, host: 8084, hostnative: 8085, caller: 443 };
    // A record lasts a few seconds.
    for (const [name, port] of Object.entries(ports)) {
      const calls = allCalls(site, STRANGER, ["tcp"]).filter((call) => call.port === port);
      await outcomes(site, calls);
      t.deepEqual(await recent(name), [`${STRANGER[4]} ${port}/tcp`, `${STRANGER[6]} ${port}/tcp`]);
    }
    const { refusals, items } = await first.observe();
    const counts = refusals?.lists.map(({ serviceId, label, connections }) => `${serviceId} ${label} ${connections}`);
    t.deepEqual(counts?.filter((line) => !line.endsWith(" 0")).sort(), [
      "caller tswarm.allow-to 4",
      "host tswarm.allow-from 4",
      "hostnative tswarm.allow-from 4",
      "mesh tswarm.allow-from 4",
      "native tswarm.allow-from 2",
    ]);
    t.deepEqual(
      items.filter(({ state, key }) => state !== ItemState.ITEM_PRESENT && key.startsWith("allow/")),
      [],
    );
    // Operators save the ruleset with nft(8), and load it at the next boot.
    await site.set(FRIENDS);
    const check = [`--net=/run/netns/${first.host.namespace}`, "nft", "--check", "--file", "-"];
    t.notThrows(() => execFileSync("nsenter", check, { input: `flush ruleset\n${ruleset()}`, encoding: "utf8" }));
    await site.set({});
    t.is(ruleset(), plain);
    await site.set(FRIENDS);
    await first.teardown();
    t.notRegex(ruleset(), /tswarm/);
  }),
);

kernelTest.serial("a node remembers refusals through a flush, a restart, a flood and the end of a task", NEEDS, (t) =>
  withSite(t, "lh", {}, async (site) => {
    const { first, world } = site;
    const history = async () => (await first.observe()).refusals!.history!;
    const remembered = async () =>
      (await history()).entries
        .map(({ serviceId, peer, port, protocol, count }) => `${serviceId} ${peer} ${port}/${protocol} ${count}`)
        .sort();
    const total = async (name: string) =>
      (await first.count()).refusals?.find(({ serviceName, label }) => `${serviceName} ${label}` === name)?.connections;
    const own = { namespace: first.sandbox("caller"), protocol: "tcp", to: STRANGER[4], port: 443 } as const;
    const client = {
      namespace: world,
      from: STRANGER[4],
      protocol: "tcp",
      to: first.host.address,
      port: 8080,
    } as const;
    const calls = [own, { ...own, protocol: "udp", to: STRANGER[6] }, client] as const;
    const each = (count: number) => [
      `caller ${STRANGER[4]} 443/tcp ${count}`,
      `caller ${STRANGER[6]} 443/udp ${count}`,
      `mesh ${STRANGER[4]} 8080/tcp ${count}`,
    ];
    await site.set({});
    t.deepEqual([(await first.observe()).refusals, (await first.count()).refusals], [undefined, []]);
    await site.set(FRIENDS);
    t.is(await total("caller tswarm.allow-to"), 0);
    t.deepEqual(await outcomes(site, allCalls(site, FRIEND)), ["answered"]);
    const startedMs = Date.now();
    await outcomes(site, [...calls, ...calls]);
    const endedMs = Date.now();
    t.deepEqual(await remembered(), each(2));
    t.deepEqual(await remembered(), each(2), "a reading adds nothing");
    // The kernel's clock has ticks, and a reading takes time.
    t.true((await history()).entries.every(({ lastMs }) => lastMs > startedMs - 100 && lastMs < endedMs + 5000));

    nft(first.host.namespace, "flush ruleset");
    await untilRestored(site);
    await outcomes(site, calls);
    t.deepEqual(await remembered(), each(3));
    t.is(await total("caller tswarm.allow-to"), 6);

    await site.restart(FRIENDS);
    t.deepEqual(await remembered(), each(3));
    t.is(await total("caller tswarm.allow-to"), 0);
    await outcomes(site, calls);
    t.deepEqual(await remembered(), each(4));

    ip(world, 4, "route add local 198.20.0.0/16 dev lo");
    for (let at = 0; at < 1100; at++) {
      await site.ask({ ...client, from: `198.20.${at >> 7}.${1 + (at & 127)}` });
    }
    t.is(await total("mesh tswarm.allow-from"), 1101);
    t.like(await history(), { hasOmittedClients: true, hasOmittedDestinations: false });

    await site.ask(own);
    await first.change({ kind: "task-gone", taskId: "caller" });
    const destinations = (await remembered()).filter((line) => line.startsWith("caller "));
    t.deepEqual(destinations, [each(5)[0], each(4)[1]]);
  }),
);

kernelTest.serial(
  "a node without nf_tables keeps closed all that the lists are about",
  { needs: ["iptables-legacy", "vxlan", "nftables"] },
  (t) =>
    withSite(t, "lg", { packetFilter: "iptables-legacy" }, async (site) => {
      const calls = allCalls(site, FRIEND).filter(({ to }) => !to.includes(":"));
      t.deepEqual(await outcomes(site, calls), ["answered"]);
      await site.set(FRIENDS);
      t.false((await outcomes(site, calls, "forbidden", SILENCE_MS)).includes("answered"));
      t.false(site.received.includes("forbidden"));
    }),
);
