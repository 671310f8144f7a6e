import test from "ava";
import { guestBridges } from "../../../netns/host-firewall/other-bridges.js";
import { type AllowedTraffic, remedy } from "../../../netns/host-firewall/remedy.js";

const IN = { direction: "in", link: "tswarm0" } as const;
const OUT = { direction: "out", link: "tswarm0" } as const;
const VXLAN = { protocol: "udp", port: 4789 } as const;
const ESP = { protocol: "esp" } as const;
const MANAGER = { protocol: "tcp", port: 2377 } as const;

/** Firewall managers, recognised by the names of their chains. The commands for nf_tables and iptables are tried in traffic-paths.test.ts. */
const KEEPERS = {
  ufw: { program: "iptables-nft", table: "filter", chains: new Map([["ufw-user-forward", []]]) },
  "ufw for IPv6": { program: "ip6tables-nft", table: "filter", chains: new Map([["ufw6-user-forward", []]]) },
  firewalld: { program: "nft", table: "inet firewalld", chains: new Map() },
  "firewalld on iptables": { program: "iptables", table: "filter", chains: new Map([["FORWARD_direct", []]]) },
};

const COMMANDS: readonly (readonly [keeper: keyof typeof KEEPERS, opening: AllowedTraffic, command: string])[] = [
  ["ufw", OUT, "ufw route allow out on tswarm0"],
  ["ufw", IN, "ufw route allow in on tswarm0"],
  ["ufw for IPv6", OUT, "ufw route allow out on tswarm0"],
  ["ufw", VXLAN, "ufw allow 4789/udp"],
  ["firewalld", IN, "firewall-cmd --permanent --zone=trusted --add-interface=tswarm0 && firewall-cmd --reload"],
  ["firewalld", MANAGER, "firewall-cmd --permanent --add-port=2377/tcp && firewall-cmd --reload"],
  ["ufw", ESP, "ufw allow to any proto esp"],
  ["firewalld", ESP, "firewall-cmd --permanent --add-protocol=esp && firewall-cmd --reload"],
  ["firewalld on iptables", VXLAN, "firewall-cmd --permanent --add-port=4789/udp && firewall-cmd --reload"],
];

for (const [keeper, opening, command] of COMMANDS) {
  test(`${keeper} is told: ${command}`, (t) => {
    t.is(remedy(opening, KEEPERS[keeper], { chain: "FORWARD" }), command);
  });
}

test("ufw and firewalld get a rule for each node, and the bridge's rule names none", (t) => {
  const command = (keeper: keyof typeof KEEPERS, opening: AllowedTraffic) =>
    remedy(opening, KEEPERS[keeper], { chain: "INPUT" }, ["192.0.2.1", "192.0.2.2"]);
  const rich = (element: string) =>
    [1, 2]
      .map((last) => `--add-rich-rule="rule family=ipv4 source address=192.0.2.${last} ${element} accept"`)
      .join(" ");
  t.is(
    command("ufw", VXLAN),
    "ufw allow from 192.0.2.1 to any port 4789 proto udp && ufw allow from 192.0.2.2 to any port 4789 proto udp",
  );
  t.is(command("ufw", ESP), "ufw allow from 192.0.2.1 to any proto esp && ufw allow from 192.0.2.2 to any proto esp");
  t.is(command("ufw", IN), "ufw route allow in on tswarm0");
  t.is(
    command("firewalld", MANAGER),
    `firewall-cmd --permanent ${rich("port port=2377 protocol=tcp")} && firewall-cmd --reload`,
  );
  t.is(command("firewalld", ESP), `firewall-cmd --permanent ${rich("protocol value=esp")} && firewall-cmd --reload`);
});

test("a bridge with only guests is distinguished from one with an uplink", (t) => {
  const link = (index: number, name: string, kind: string, master = 0) => ({ index, name, kind, master });
  const links = [
    link(1, "lo", "loopback"),
    link(2, "eth0", "", 10),
    link(10, "br-lan", "bridge"),
    link(11, "docker0", "bridge"),
    link(12, "veth1", "veth", 11),
    link(13, "virbr0", "bridge"),
    link(14, "vnet0", "tun", 13),
    link(15, "br-uplink", "bridge"),
    link(16, "veth2", "veth", 15),
    link(17, "empty", "bridge"),
  ];
  const routes = [{ linkIndex: 11 }, { linkIndex: 15, gateway: "192.0.2.1" }];
  t.deepEqual(guestBridges(links, routes), ["docker0", "empty", "virbr0"]);
});
