/** Tests typical firewall set-ups on the real kernel: each one that blocks packets is reported, and the suggested command unblocks them. */

import { checkTrafficPaths } from "../../../netns/host-firewall/traffic-paths.js";
import { inNamespace } from "../../../netns/namespace.js";
import { connectTcp, openUdpSocket } from "../../../netns/sockets.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import type { ProbeName } from "../../kernel/probes.js";
import { nextSourcePort } from "../../kernel/source-port.js";
import { ADDRESS, makeNetwork, SERVER, shell } from "../packet-filter/network.js";
import { askTcp, askUdp, serve } from "../packet-filter/traffic.js";

/** The traffic to check. The router namespace acts as the host, and the server as a task behind its bridge. */
const TRAFFIC = { bridge: "s0", vxlanPort: 4789, managerPort: 2377, esp: true, wireguardPort: 4788 };

const FIREWALLS: readonly (readonly [title: string, needs: ProbeName, script: string, found: readonly string[]])[] = [
  [
    "nftables.conf with policies",
    "nftables",
    `nft -f - <<'END'
table inet filter {
  set friends { type ipv4_addr; flags interval; elements = { 192.0.2.0/24, 198.51.100.7 } }
  chain input {
    type filter hook input priority filter; policy drop
    iif lo accept
    ct state vmap { established : accept, related : accept, invalid : drop }
    ip protocol icmp accept
    tcp dport { 22, 80, 8000-8080 } accept
  }
  chain forward {
    type filter hook forward priority filter; policy drop
    ct state established,related accept
    iifname { "docker0", "virbr0" } accept
    iifname "br-*" oifname "c0" accept
  }
}
END`,
    [
      "to tasks: nft inet filter: policy of chain forward",
      "from tasks: nft inet filter: policy of chain forward",
      "tunnels: nft inet filter: policy of chain input",
      "IPsec: nft inet filter: policy of chain input",
      "WireGuard: nft inet filter: policy of chain input",
      "manager: nft inet filter: policy of chain input",
    ],
  ],
  [
    "nf_tables with a rule in a chain of its own",
    "nftables",
    `nft -f - <<'END'
table ip guard {
  chain links {
    iifname . oifname vmap { "c0" . "eth1" : accept, "c0" . "s0" : drop, "s0" . "c0" : drop }
  }
  chain forward {
    type filter hook forward priority 10
    jump links
  }
  chain input {
    type filter hook input priority 10
    ip protocol { ah, esp } drop
  }
}
END`,
    [
      "to tasks: nft ip guard: rule 1 of chain links",
      "from tasks: nft ip guard: rule 1 of chain links",
      "IPsec: nft ip guard: rule 1 of chain input",
    ],
  ],
  [
    "iptables with a refusal at the end",
    "iptables-nft",
    `iptables-nft -A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
     iptables-nft -A FORWARD -p icmp -j ACCEPT
     iptables-nft -A INPUT -p 50 -j DROP
     iptables-nft -A FORWARD -j REJECT --reject-with icmp-host-prohibited`,
    [
      "to tasks: iptables-nft filter: -A FORWARD -j REJECT --reject-with icmp-host-prohibited",
      "from tasks: iptables-nft filter: -A FORWARD -j REJECT --reject-with icmp-host-prohibited",
      "IPsec: iptables-nft filter: -A INPUT -p esp -j DROP",
    ],
  ],
  [
    "iptables-legacy with policies",
    "iptables-legacy",
    `iptables-legacy -P FORWARD DROP
     iptables-legacy -A FORWARD -i docker0 -j ACCEPT
     iptables-legacy -A INPUT -i lo -j ACCEPT
     iptables-legacy -P INPUT DROP`,
    [
      "to tasks: iptables-legacy filter: policy of chain FORWARD",
      "from tasks: iptables-legacy filter: policy of chain FORWARD",
      "tunnels: iptables-legacy filter: policy of chain INPUT",
      "IPsec: iptables-legacy filter: policy of chain INPUT",
      "WireGuard: iptables-legacy filter: policy of chain INPUT",
      "manager: iptables-legacy filter: policy of chain INPUT",
    ],
  ],
];

for (const [title, needs, script, found] of FIREWALLS) {
  kernelTest(
    `${title}: who stops packets is named, with the command that lets them pass`,
    { needs: [needs] },
    async (t) => {
      using network = makeNetwork();
      const { client, router, server } = network;
      const obstacles = () =>
        inNamespace(router, () => checkTrafficPaths(TRAFFIC)).flatMap((path) =>
          path.obstacles.map((obstacle) => ({ ...obstacle, says: `${path.name}: ${obstacle.found}` })),
        );
      const servers = [
        await serve(server, "server", 80),
        await serve(client, "client", 80),
        await serve(router, "router", 4789),
      ];
      try {
        t.deepEqual(obstacles(), [], "without a firewall");
        shell(router, script);
        const stopping = obstacles();
        t.deepEqual(
          stopping.map(({ says }) => says),
          found,
        );
        const socket = await openUdpSocket(client, { address: "0.0.0.0", port: 0 });
        await new Promise((sent) => socket.send("too early", SERVER.port, SERVER.address, sent));
        socket.close();
        // Only the map names the bridge, so that its owner gets advice and no command.
        const byHand = "nft insert rule ip guard links oifname s0 accept";
        for (const { remedy, isRestricted } of stopping) shell(router, isRestricted ? byHand : remedy);
        t.deepEqual(obstacles(), []);
        t.is(await askUdp(client, SERVER), `server ${ADDRESS.client}`);
        t.is(await askUdp(server, { address: ADDRESS.client, port: 80 }), `client ${ADDRESS.server}`);
        t.is(await askUdp(client, { address: ADDRESS.router, port: 4789 }), `router ${ADDRESS.client}`);
        t.deepEqual(servers[0]!.received, ["?"], "what came before the command was stopped");
      } finally {
        for (const one of servers) one.close();
      }
    },
  );
}

const CLOSED: readonly (readonly [needs: ProbeName, script: string])[] = [
  ["nftables", "nft 'table inet own { chain in { type filter hook input priority 0; policy drop; }; }'"],
  ["iptables-nft", "iptables-nft -A INPUT -j REJECT"],
  ["iptables-legacy", "iptables-legacy -P INPUT DROP"],
];

for (const [needs, script] of CLOSED) {
  kernelTest(
    `${needs}: the commands admit only the nodes, and then one that is added`,
    { needs: [needs] },
    async (t) => {
      using network = makeNetwork();
      const { client, router } = network;
      const commands = (...nodes: readonly string[]) =>
        inNamespace(router, () => checkTrafficPaths({ ...TRAFFIC, nodes })).flatMap(({ obstacles }) =>
          obstacles.map(({ remedy }) => remedy),
        );
      const answers = async (address: string) => {
        const from = () => ({ address, port: nextSourcePort() });
        const all = await Promise.all([
          askUdp(client, { address: ADDRESS.router, port: 4789 }, from()),
          askUdp(client, { address: ADDRESS.router, port: 4788 }, from()),
          askTcp(client, { address: ADDRESS.router, port: 2377 }, from()),
        ]);
        return all.filter((answer) => answer.startsWith("router")).length;
      };
      const servers = await Promise.all([4789, 4788, 2377].map((port) => serve(router, "router", port)));
      try {
        shell(router, script);
        t.deepEqual(
          commands("fd77::1", "no address").map((command) => command.includes(" NODE_ADDRESS ")),
          [true, true, true, true],
        );
        const nodes = [ADDRESS.client, ADDRESS.server];
        for (const command of commands(...nodes)) shell(router, command);
        t.deepEqual(commands(...nodes), []);
        // The stranger asks first, so its packets have been judged when the node has its answers.
        const stranger = { address: ADDRESS.clientSecond, port: nextSourcePort() };
        const udp = await openUdpSocket(client, stranger);
        for (const port of [4789, 4788]) await new Promise((sent) => udp.send("stranger", port, ADDRESS.router, sent));
        udp.close();
        let isConnected = false;
        const tcp = connectTcp(client, { address: ADDRESS.router, port: 2377 }, stranger);
        tcp.on("error", () => tcp.destroy());
        tcp.on("connect", () => {
          isConnected = true;
        });
        t.is(await answers(ADDRESS.client), 3);
        tcp.destroy();
        t.deepEqual([servers.flatMap(({ received }) => received), isConnected], [["?", "?"], false]);

        const added = commands(...nodes, ADDRESS.clientSecond);
        t.deepEqual(
          added.map((command) => command.match(/10\.[\d.]+/g)?.join()),
          Array(4).fill(ADDRESS.clientSecond),
        );
        for (const command of added) shell(router, command);
        t.is(await answers(ADDRESS.clientSecond), 3);
      } finally {
        for (const one of servers) one.close();
      }
    },
  );
}

for (const [verdict, isBlocked] of [
  ["accept", false],
  ["drop", true],
] as const) {
  kernelTest(
    `a verdict map by source address that can only ${verdict} is judged by that verdict`,
    { needs: ["nftables"] },
    (t) => {
      using network = makeNetwork();
      const chain = `type filter hook input priority filter; policy drop; ip saddr vmap { 192.0.2.7 : ${verdict} };`;
      shell(network.router, `nft 'table ip guard { chain input { ${chain} }; }'`);
      const paths = inNamespace(network.router, () => checkTrafficPaths(TRAFFIC));
      t.is(
        paths.some(({ obstacles }) => obstacles.length > 0),
        isBlocked,
      );
    },
  );
}
