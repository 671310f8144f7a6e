/** Runs the commands that the check prints on the real kernel: after a change of the bridge, the same clients must reach the same ports. */
import { DockerUserRules } from "../../../netns/host-firewall/docker-user.js";
import { inNamespace } from "../../../netns/namespace.js";
import { openUdpSocket } from "../../../netns/sockets.js";
import { until } from "../../../scripts/fabric/poll.js";
import { isRefusal, type Remark } from "../../../src/migrate/check/findings.js";
import type { Bridge, PublishedPort } from "../../../src/migrate/check/firewall/facts.js";
import { firewallFindings } from "../../../src/migrate/check/firewall/firewall-findings.js";
import { observeKernel } from "../../../src/migrate/check/firewall/observe.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { nextSourcePort } from "../../kernel/source-port.js";
import { ADDRESS, makeNetwork, type Network, shell } from "../../netns/packet-filter/network.js";
import { askUdp, serve } from "../../netns/packet-filter/traffic.js";
import { lines } from "../surveys.js";
import { DOCKER_RULES, filterTable, UFW_DOCKER } from "./firewall-rules.js";

const OLD: Bridge = { name: "docker_gwbridge", subnet: "172.18.0.0/16" };
const NEW: Bridge = { name: "tswarm0", subnet: "172.19.0.0/16" };
const CLIENTS = { lan: ADDRESS.client, office: "192.0.2.5", partner: "198.51.100.7", stranger: "203.0.113.9" };
const IPV6_CLIENT = "2001:db8::2";
/** A port of the routing mesh, and one in host mode. */
const PORTS: readonly PublishedPort[] = [
  [8080, 8080],
  [9090, 80],
].map(([port = 0, targetPort = 0]) => ({
  protocol: "udp",
  port,
  targetPort,
  hasIpv6: port !== targetPort,
  today: { link: OLD.name, address: "172.18.0.2", port: targetPort },
}));

interface Firewall {
  readonly iptables?: string;
  readonly nft?: string;
  /** The clients that reach each port today. */
  readonly open: readonly [string, string];
  readonly isRefused: boolean;
}

const ALL = "lan office partner stranger";
const FIREWALLS: Readonly<Record<string, Firewall>> = {
  "lists of clients in DOCKER-USER": {
    iptables: `DOCKER-USER -s 192.0.2.0/24 -o docker_gwbridge -j RETURN
               DOCKER-USER -s 198.51.100.7 -p udp --dport 80 -j RETURN
               DOCKER-USER -d 172.18.0.2 -p udp --dport 80 -j DROP
               DOCKER-USER ! -s 10.0.0.0/8 -o docker_gwbridge -j DROP`,
    open: ["lan office", "office partner"],
    isRefused: true,
  },
  "ufw-docker": {
    iptables: `${UFW_DOCKER}
               ufw-user-forward -d 172.18.0.2 -p udp --dport 8080 -j ACCEPT
               ufw-user-forward -s 192.0.2.0/24 -d 172.18.0.2 -p udp --dport 80 -j ACCEPT`,
    open: [ALL, "lan office"],
    isRefused: false,
  },
  "nf_tables with sets": {
    nft: `table inet site {
      set friends { type ipv4_addr; flags interval; elements = { 192.0.2.0/24, 198.51.100.1-198.51.100.9 } }
      chain forward {
        type filter hook forward priority -1; policy drop
        ct state established,related accept
        ip saddr 203.0.113.0/24 oif docker_gwbridge drop comment "banned"
        ip saddr @friends ip daddr 172.18.0.2 udp dport 80 accept
        oifname { docker0, docker_gwbridge } meta l4proto udp ct original proto-dst 8080 accept
      }
    }`,
    open: ["lan office partner", "office partner"],
    isRefused: false,
  },
  "a verdict map by client": {
    nft: `table inet zones {
      chain partners { oifname docker_gwbridge udp dport 8080 accept; drop; }
      chain forward {
        type filter hook forward priority 10
        ip saddr vmap { 198.51.100.0/24 : jump partners, 192.0.2.0/24 : accept }
        oifname docker_gwbridge drop
      }
    }`,
    open: ["office partner", "office"],
    isRefused: true,
  },
  "nf_tables before the translation": {
    nft: `table ip early {
      chain prerouting { type filter hook prerouting priority raw; fib daddr type local ip saddr != 192.0.2.0/24 udp dport 8080 drop; }
    }`,
    open: ["office", ALL],
    isRefused: false,
  },
};

for (const [title, { iptables = "", nft = "", open, isRefused }] of Object.entries(FIREWALLS)) {
  kernelTest(
    `${title}: the printed commands keep what the firewall does`,
    { needs: ["nftables", "iptables-nft", "ipv6"] },
    async (t) => {
      using network = makeNetwork();
      const { client, router } = network;
      shell(
        client,
        [...Object.values(CLIENTS).slice(1), `${IPV6_CLIENT} nodad`]
          .map((one) => `ip addr add ${one} dev eth0`)
          .join("\n"),
      );
      shell(router, `ip route add default via ${ADDRESS.client}; ip route add ${IPV6_CLIENT} via fd77:1::2`);
      useBridge(network, "s0", OLD);
      // Docker's rules for the two ports.
      const published = "DOCKER -p udp -m multiport --dports 80,8080 -j ACCEPT";
      shell(
        router,
        `iptables-nft-restore --noflush <<'END'\n${filterTable(`-P FORWARD\n${published}${DOCKER_RULES}\n${iptables}`)}END\nnft -f - <<'END'\n${nft}\nEND`,
      );
      t.deepEqual(await reach(network, OLD), open);

      const findings = check(network);
      t.is(findings.some(isRefusal), isRefused, lines(findings));
      t.true(await reachesOverIpv6(network));
      shell(router, findings.flatMap(({ commands = [] }) => commands).join("\n"));
      t.notRegex(lines(check(network)), /would|may|IPv6|need a copy|cannot evaluate/);
      t.deepEqual(await reach(network, OLD), open, "the commands change nothing for Docker");

      useBridge(network, OLD.name, NEW);
      inNamespace(router, () => new DockerUserRules(NEW.name).apply());
      t.deepEqual(await reach(network, NEW), open);
      t.false(await reachesOverIpv6(network));
    },
  );
}

kernelTest("firewalld gets its own commands, since it owns its table", { needs: ["nftables", "iptables-nft"] }, (t) => {
  using network = makeNetwork();
  const chain =
    "type filter hook input priority 10; iifname docker_gwbridge accept; ip saddr 172.18.0.0/16 accept; reject;";
  shell(network.router, `nft 'table inet firewalld { chain filter_INPUT { ${chain} }; }'`);
  const findings = check(network);
  const flags = '--zone="$(firewall-cmd --get-zone-of-interface=docker_gwbridge)" --add-interface=tswarm0';
  t.deepEqual(findings.at(-1)?.commands, [`firewall-cmd ${flags}`, `firewall-cmd --permanent ${flags}`]);
  t.regex(lines(findings), /review .*"nft inet firewalld: ip saddr 172\.18\.0\.0\/16 accept"/);
});

function check({ router }: Network): readonly Remark[] {
  return inNamespace(router, () => {
    const { rules, hostAddresses } = observeKernel(NEW.name);
    const bridges = { oldBridge: OLD, newBridge: NEW, defaultBridge: undefined };
    const outer = hostAddresses.filter(({ link }) => link === "c0");
    return firewallFindings(
      { ...bridges, rules, hostAddresses: outer, ports: PORTS, files: new Map() },
      "host r",
      false,
    );
  });
}

function addressOn({ subnet }: Bridge, host: number): string {
  return subnet.replace("0/16", `${host}`);
}

/** Gives the router's link to the server the name and subnet of a bridge, and translates the ports to the server. */
function useBridge({ router, server }: Network, link: string, bridge: Bridge): void {
  const gateway = addressOn(bridge, 1);
  const task = addressOn(bridge, 2);
  shell(server, `ip addr add ${task}/16 dev eth0; ip route replace default via ${gateway}`);
  const translations = PORTS.map(
    ({ port, targetPort }) =>
      `iptables-nft -t nat -I PREROUTING -p udp --dport ${port} -j DNAT --to ${task}:${targetPort}`,
  );
  shell(
    router,
    `ip link set ${link} down; ip link set ${link} name ${bridge.name} up; ip addr add ${gateway}/16 dev ${bridge.name}
     iptables-nft -t nat -F; ${translations.join(";")}`,
  );
}

/** Returns for each port the clients whose datagram arrives. The router's own comes last, and passes no rule. */
async function reach({ client, router, server }: Network, bridge: Bridge): Promise<readonly string[]> {
  const reached: string[] = [];
  for (const { port, targetPort } of PORTS) {
    const task = { address: addressOn(bridge, 2), port: targetPort };
    const responder = await serve(server, "task", targetPort, task.address);
    try {
      await until("the link is up", async () => (await askUdp(router, task)).startsWith("task"));
      for (const [name, address] of Object.entries(CLIENTS)) await send(client, address, name, ADDRESS.router, port);
      await askUdp(router, task);
      reached.push(
        responder.received
          .filter((text) => text in CLIENTS)
          .sort()
          .join(" "),
      );
    } finally {
      responder.close();
    }
  }
  return reached;
}

/** The first question makes the client learn its neighbour, and the one from the router itself comes last. */
async function reachesOverIpv6({ client, router }: Network): Promise<boolean> {
  const listener = await serve(router, "proxy", 8080, ADDRESS.router6);
  const other = await serve(router, "other", 7, ADDRESS.router6);
  try {
    await until("IPv6 works", async () =>
      (await askUdp(client, { address: ADDRESS.router6, port: 7 })).startsWith("other"),
    );
    await send(client, IPV6_CLIENT, "stranger", ADDRESS.router6, 8080);
    await askUdp(router, { address: ADDRESS.router6, port: 8080 });
    return listener.received.includes("stranger");
  } finally {
    for (const one of [listener, other]) one.close();
  }
}

async function send(client: Network["client"], from: string, text: string, to: string, port: number): Promise<void> {
  const socket = await openUdpSocket(client, { address: from, port: nextSourcePort() });
  await new Promise((sent) => socket.send(text, port, to, sent));
  socket.close();
}
