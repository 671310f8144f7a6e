/** Tests what a node restores after a flush has removed the chains of a Docker Engine, and left its policy DROP. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { type EngineMemory, remember, wantedIn } from "../../../netns/host-firewall/lost-chain.js";
import { checkForwardedIpv6, checkTrafficPaths } from "../../../netns/host-firewall/traffic-paths.js";
import { inNamespace } from "../../../netns/namespace.js";
import { parseIptablesSave } from "../../../netns/packet-filter/iptables-save.js";
import { openUdpSocket } from "../../../netns/sockets.js";
import { forwardingReader } from "../../../src/agent/network/data-plane/forwarding-watch.js";
import { hostFirewallPort } from "../../../src/agent/network/kernel/host-firewall-port.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { nextSource } from "../../kernel/source-port.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { ADDRESS, makeNetwork, shell } from "../packet-filter/network.js";
import { askUdp, serve } from "../packet-filter/traffic.js";

const DROP = ":FORWARD DROP";
const ACCEPT = ":FORWARD ACCEPT";
const CHAIN = ":DOCKER-USER -";
const ENGINE = `${CHAIN}; -A FORWARD -j DOCKER-USER; -A DOCKER-USER -j TSWARM-ACCEPT; -A DOCKER-USER -j RETURN`;
const BAN = "-A DOCKER-USER -s 192.0.2.7/32 -j DROP";
const PLAIN = `${DROP}; ${ENGINE}`;
const BANNING = `${PLAIN}; ${BAN}`;

/** The tables that a node sees one after the other, and the rules that it wants in the last. */
const HISTORIES: readonly (readonly [title: string, tables: readonly string[], wanted: "all" | "outbound" | "none"])[] =
  [
    ["a policy of the operator's own", [DROP], "none"],
    ["an engine with bans", [BANNING], "all"],
    ["a chain that no engine has used yet", [`${DROP}; ${CHAIN}; ${BAN}`], "all"],
    ["a lost chain without rules", [PLAIN, DROP], "all"],
    ["a lost chain with rules", [BANNING, DROP, DROP], "outbound"],
    ["a flush alone", [BANNING, `${DROP}; ${CHAIN}`], "outbound"],
    ["a flush, and later the deletion", [BANNING, `${DROP}; ${CHAIN}`, DROP], "outbound"],
    ["a flush of FORWARD alone", [BANNING, `${DROP}; ${CHAIN}; ${BAN}`], "outbound"],
    ["bans in a chain to which nothing jumps any more", [PLAIN, `${DROP}; ${CHAIN}; ${BAN}`], "outbound"],
    ["a lost ban before the chain", [`${DROP}; -A FORWARD -s 192.0.2.7/32 -j REJECT; ${ENGINE}`, DROP], "outbound"],
    ["lost rules that banned nobody", [`${DROP}; -A FORWARD -j ACCEPT; ${ENGINE}; -A FORWARD -j DROP`, DROP], "all"],
    ["bans that the operator had removed", [BANNING, PLAIN, DROP], "all"],
    ["an engine that is back", [BANNING, DROP, PLAIN], "all"],
    ["a lost chain and a policy that drops nothing", [BANNING, ACCEPT], "none"],
    ["a flush and a policy that drops nothing", [BANNING, `${ACCEPT}; ${CHAIN}`], "all"],
    ["a policy that the operator has set since", [PLAIN, ACCEPT, DROP], "none"],
    ["a policy that came with the flush", [`${ACCEPT}; ${ENGINE}`, DROP], "none"],
  ];

for (const [title, tables, expected] of HISTORIES) {
  test(`${title}: ${expected}`, (t) => {
    const seen = tables.map((text) => parseIptablesSave(`*filter\n${text.replaceAll("; ", "\n")}`).get("filter")!);
    const memory = seen.reduce<EngineMemory | undefined>((known, table) => remember(table, known), undefined);
    const wanted = wantedIn(seen.at(-1)!, memory, { bridge: "tswarm0", otherBridges: [] });
    t.is(wanted ? (wanted.isOutboundOnly ? "outbound" : "all") : "none", expected);
  });
}

const FAMILIES = {
  ip: { client: ADDRESS.client, host: ADDRESS.router, task: ADDRESS.server, subnet: "10.77.2.1/24" },
  ip6: { client: "fd77:1::2", host: ADDRESS.router6, task: ADDRESS.server6, subnet: "fd77:2::1/64 nodad" },
} as const;

/** The router is a host that publishes port 80 of the server, its task. Each pass is that of a restarted agent. */
async function hostOf(t: ExecutionContext, iptables: string, family: keyof typeof FAMILIES) {
  const network = makeNetwork();
  t.teardown(() => network[Symbol.dispose]());
  const { client, router, server } = network;
  const address = FAMILIES[family];
  const run = (script: string): string => shell(router, script.replaceAll("IPT", iptables));
  run(`ip addr flush dev s0; ip link add tswarm0 up type bridge; ip link set s0 master tswarm0
    ip addr add ${address.subnet} dev tswarm0
    nft 'table ${family} ports { chain in { type nat hook prerouting priority -100
      iifname c0 udp dport 80 dnat to ${address.task}; }; }'`);
  const [task, ...others] = [
    await serve(server, "task", 80, address.task),
    await serve(client, "client", 80, address.client),
    await serve(router, "host", 81, address.host),
  ];
  for (const one of [task, ...others]) t.teardown(() => one.close());
  const stateDir = temporaryDirectory(t);
  const start = () => {
    const firewall = hostFirewallPort({ bridgeName: "tswarm0", vxlanPort: 4789, stateDir }, undefined);
    firewall.turnOnForwarding?.(family === "ip6");
    return firewall;
  };
  return {
    run,
    stateDir,
    leave: () => inNamespace(router, () => start().clear()),
    /** @returns the programs in which the ports stay closed */
    pass: () =>
      inNamespace(router, () => {
        const firewall = start();
        firewall.apply();
        t.true(firewall.observe().every(({ state }) => state === "present"));
        return firewall.keptClosedIn?.();
      }),
    /** Takes two turns of the watch, of which only the first may log. */
    report: () =>
      inNamespace(router, () => {
        const firewall = start();
        firewall.apply();
        const lines: string[] = [];
        const read = forwardingReader(
          firewall,
          () => [],
          (line) => lines.push(line),
        );
        read();
        return { ...read(), lines };
      }),
    obstacles: () =>
      inNamespace(router, () =>
        family === "ip"
          ? checkTrafficPaths({ bridge: "tswarm0", vxlanPort: 4789 })
          : checkForwardedIpv6("tswarm0", { hasNativePorts: true, hasOutbound: true }),
      ).flatMap(({ obstacles }) => obstacles),
    /** Fails if the task has no way out. The answers show that the host has dealt with the client's datagram. */
    isPortOpen: async (): Promise<boolean> => {
      const before = task.received.length;
      const socket = await openUdpSocket(client, nextSource(address.host));
      await new Promise((sent) => socket.send("?", 80, address.host, sent));
      socket.close();
      t.regex(await askUdp(client, { address: address.host, port: 81 }), /^host /);
      t.regex(await askUdp(server, { address: address.client, port: 80 }), /^client /);
      return task.received.length > before;
    },
  };
}

const START_ENGINE = "IPT -N DOCKER-USER; IPT -A DOCKER-USER -j RETURN; IPT -I FORWARD -j DOCKER-USER";

for (const flavour of ["iptables-nft", "iptables-legacy"] as const) {
  for (const family of ["ip", "ip6"] as const) {
    const iptables = flavour.replace("ip", family);
    const needs = ["nftables", flavour, "conntrack", ...(family === "ip6" ? (["ipv6"] as const) : [])] as const;
    kernelTest(`${iptables}: a flush opens no port that was restricted, and closes no other`, { needs }, async (t) => {
      const { run, stateDir, pass, report, leave, obstacles, isPortOpen } = await hostOf(t, iptables, family);
      const bare = run("IPT -P FORWARD DROP; IPT -S");
      pass();
      t.is(run("IPT -S"), bare, "without an engine, the policy is the operator's");

      run(START_ENGINE);
      pass();
      const normal = run("IPT -S");
      run("IPT -F; IPT -X");
      t.deepEqual([pass(), obstacles(), await isPortOpen()], [[], [], true]);
      const ban = `-s ${FAMILIES[family].client} -m conntrack --ctstate NEW -j DROP`;
      run(`IPT -A FORWARD ${ban}`);
      pass();
      t.false(await isPortOpen(), "the operator's new rules come first");
      run(`IPT -D FORWARD ${ban}; ${START_ENGINE}`);
      pass();
      t.is(run("IPT -S"), normal);

      // A flush leaves the chains of ufw without effect, so its commands would not help.
      for (const flush of ["IPT -F FORWARD", "IPT -F; IPT -N ufw-user-forward", "IPT -F; IPT -X"]) {
        run(`IPT -I DOCKER-USER ${ban}`);
        pass();
        run(flush);
        t.deepEqual([pass(), await isPortOpen()], [[iptables], false], flush);
        const [{ found, remedy, hasLostRules } = { found: "", remedy: "" }, ...more] = obstacles();
        t.regex(found, /policy of chain FORWARD, since a flush has removed your rules/);
        t.deepEqual([hasLostRules, more], [true, []]);
        const { lines, ...reported } = report();
        t.deepEqual(
          lines.map((line) => line.split('"')[1]),
          [remedy],
        );
        if (family === "ip") t.like(reported, { blockedBy: found, hasLostRules: true });
        run(remedy);
        pass();
        if (flush === "IPT -F FORWARD") {
          t.false(await isPortOpen(), "a ban that has survived holds again");
          run(`IPT -D DOCKER-USER ${ban}`);
        }
        t.deepEqual([obstacles(), await isPortOpen()], [[], true], remedy);
      }
      run(`IPT -D FORWARD 1; IPT -F DOCKER-USER; IPT -X DOCKER-USER; ${START_ENGINE}`);
      t.deepEqual([pass(), run("IPT -S"), await isPortOpen()], [[], normal, true]);

      run("IPT -F; IPT -X");
      pass();
      const record = join(stateDir, readdirSync(stateDir)[0]!);
      const text = readFileSync(record, "utf8");
      leave();
      t.deepEqual([run("IPT -S"), readdirSync(stateDir)], [bare, []]);
      for (const useless of [`of another boot ${text}`, text.slice(0, -3)]) {
        writeFileSync(record, useless);
        pass();
        t.is(run("IPT -S"), bare, useless);
      }
      for (const { remedy } of obstacles()) run(remedy);
      t.true(await isPortOpen(), "a node that knows nothing of the engine advises both rules");
    });
  }
}
