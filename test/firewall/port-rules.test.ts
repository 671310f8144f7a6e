/** Tests with real rules what is said about a published port. The router is the host, and `s0` its bridge. */
import test from "ava";
import { checkTrafficPaths } from "../../netns/host-firewall/traffic-paths.js";
import { inNamespace } from "../../netns/namespace.js";
import { isForStrangers } from "../../src/cli/doctor/native-ipv6.js";
import { portRuleFindings } from "../../src/cli/doctor/port-rules.js";
import { judgeServices, observePublishingHost } from "../../src/firewall/published-ports.js";
import { relayClosures } from "../../src/firewall/relay-closures.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { makeNetwork, shell } from "../netns/packet-filter/network.js";

const NEEDS = ["ipv6", "nftables", "iptables-nft"] as const;
const OFFICE = "198.51.100.0/24";
const CLIENT = "203.0.113.9";
const iptables = (...rules: readonly string[]) => rules.map((rule) => `iptables ${rule}`).join("; ");
const nft = (hook: string, rules: string, chains = "") =>
  `nft 'table inet f { ${chains} chain ${hook} { type filter hook ${hook} priority 0; ${rules}; }; }'`;
const DENY = iptables("-A INPUT -p tcp --dport 8080 -j DROP");
const BAN = iptables(`-A INPUT -s ${CLIENT} -j DROP`);
const ENGINE = iptables("-N DOCKER-USER", "-A FORWARD -j DOCKER-USER", "-P FORWARD DROP");
const PRIVATE_ONLY = `${ENGINE}; ${iptables("-A DOCKER-USER -s 10.0.0.0/8 -j RETURN", "-A DOCKER-USER -d 10.0.0.0/8 -m state --state NEW -j DROP")}`;

/** Has the shape of firewalld's rules, in which a zone ends with its own policy. */
function zones(bySource: string, denials = "counter"): string {
  const chains = `chain deny { ${denials}; }; chain public { jump deny; tcp dport 22 accept; reject; };
    chain internal { tcp dport 22 accept; reject; }; chain banned { drop; };`;
  return [
    nft("input", `ct status dnat accept; ip saddr ${CLIENT} goto ${bySource}; goto public`, chains),
    nft("forward", "ct status dnat accept; reject"),
  ].join("; ");
}

interface Setting {
  readonly allowFrom?: string;
  readonly hasNativeIpv6?: boolean;
  readonly addresses?: string[];
}

/** The port is 8080, and that of its task 80. */
const CASES: readonly (readonly [title: string, script: string, found: RegExp | undefined, setting?: Setting])[] = [
  ["no rules", "", undefined],
  ["a rule for the port", DENY, /^bypassed .*-A INPUT -p tcp -m tcp --dport 8080 -j DROP$/],
  ["a rule for its range", nft("input", "tcp dport 8000-9000 reject"), /^bypassed .*8000-9000 reject/],
  ["a verdict map", nft("input", "tcp dport vmap { 22 : accept, 8080 : drop }"), /^bypassed .*vmap/],
  ["a rule for another protocol", DENY.replace("tcp", "udp"), undefined],
  ["a rule for the task's port", DENY.replace("8080", "80"), undefined],
  ["a rule for another interface", DENY.replace("-p", "-i eth7 -p"), undefined],
  ["a rule after one that accepts", `${DENY.replace("DROP", "ACCEPT")}; ${DENY}`, undefined],
  ["a rule, while it is on the loopback", DENY, undefined, { addresses: ["127.0.0.1"] }],
  ["a rule in both chains", `${DENY}; ${iptables("-A FORWARD -m conntrack --ctorigdstport 8080 -j DROP")}`, undefined],
  ["a limit of its rate", DENY.replace("-j", "-m connlimit --connlimit-above 9 -j"), undefined],
  ["a policy", nft("input", "policy drop; tcp dport 22 accept"), undefined],
  ["a last rule", iptables("-A INPUT -p tcp --dport 22 -j ACCEPT", "-A INPUT -i c0 -p tcp -j REJECT"), undefined],
  ["a rule for all other ports", nft("input", "tcp dport != { 22, 443 } drop"), undefined],
  ["a rule for all high ports", DENY.replace("8080", "1024:65535"), undefined],
  ["a rule for all other clients", iptables(`-A INPUT ! -s ${OFFICE} -j DROP`), undefined],
  ["a rule against forged sources", nft("input", "ip saddr { 127.0.0.0/8, 224.0.0.0/4, 10.77.1.1 } drop"), undefined],
  [
    "Tailscale's chain",
    iptables("-N ts-input", "-A INPUT -j ts-input", "-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP"),
    undefined,
  ],
  [
    "a jump to a chain that logs",
    iptables("-N NO", "-A NO -j LOG", "-A NO -j DROP", "-A INPUT -p tcp --dport 8080 -j NO", "-A INPUT -j NO"),
    /^bypassed .*--dport 8080 -j NO$/,
  ],
  ["a ban", BAN, /^bypassed .*-s 203.0.113.9/],
  ["a ban before both chains", `${BAN}; ${BAN.replace("-A INPUT", "-t raw -A PREROUTING")}`, undefined],
  ["a zone's policy", zones("internal"), undefined],
  ["a zone that bans", zones("banned"), /^bypassed .*goto banned$/],
  ["a zone's rule", zones("internal", "tcp dport 8080 reject"), /^bypassed .*tcp dport 8080 reject/],
  ["a rule and a list", DENY, undefined, { allowFrom: OFFICE }],
  ["a rule and the list none", DENY, undefined, { allowFrom: "none" }],
  ["a rule and a list of everybody", DENY, /^bypassed/, { allowFrom: "0.0.0.0/0" }],
  ["a rule and a list for another port", DENY, /^bypassed/, { allowFrom: "none:81" }],
  ["a ban and a list without the client", BAN, undefined, { allowFrom: OFFICE }],
  ["a ban and a list with the client", BAN, /^bypassed/, { allowFrom: "203.0.113.0/24" }],
  ["a forward ban that holds", BAN.replace("INPUT", "FORWARD"), undefined],
  ["a forward ban behind an engine", `${ENGINE}; ${BAN.replace("INPUT", "FORWARD")}`, /^bypassed .*-A FORWARD -s/],
  [
    "a ban after the engine's RETURN",
    `${ENGINE}; ${iptables("-A DOCKER-USER -j RETURN")}; ${BAN.replace("INPUT", "DOCKER-USER")}`,
    /^bypassed .*-A DOCKER-USER -s/,
  ],
  ["a forward ban that comes late", nft("forward", `oifname s0 accept; ip saddr ${CLIENT} drop`), /^bypassed/],
  ["a forward ban of others", nft("forward", `iifname c0 accept; ip saddr ${CLIENT} drop`), undefined],
  ["a forward rule for the published port", DENY.replace("INPUT", "FORWARD"), /^bypassed .*-A FORWARD/],
  ["an input rule for the relay", DENY.replace("iptables", "ip6tables"), undefined],
  ["a forward rule for the relay", nft("forward", "ip6 saddr 2001:db8::7 drop"), /^bypassed .*2001:db8::7/],
  ["a forward rule for native IPv6", nft("forward", "ip6 saddr 2001:db8::7 drop"), undefined, { hasNativeIpv6: true }],
  ["rules for private clients only", PRIVATE_ONLY, /^dropped .*-A DOCKER-USER -d 10.0.0.0\/8/],
  [
    "such rules and an admitted client",
    `${PRIVATE_ONLY}; ${iptables(`-I DOCKER-USER -s ${OFFICE} -p tcp --dport 80 -j ACCEPT`)}`,
    undefined,
  ],
  [
    "such rules after one for the bridge",
    `${PRIVATE_ONLY}; ${iptables("-I DOCKER-USER -o s0 -j ACCEPT")}`,
    /^cancelled .*-A DOCKER-USER -d 10.0.0.0\/8/,
  ],
  ["a policy after a rule for the bridge", nft("forward", "policy drop; oifname s0 accept"), undefined],
];

for (const [title, script, found, { addresses = [], ...setting } = {}] of CASES) {
  kernelTest(`a published port and ${title}`, { needs: NEEDS }, (t) => {
    using network = makeNetwork();
    shell(network.router, script);
    const ports = [{ protocol: "tcp", publishedPort: 8080, targetPort: 80, addresses }];
    const services = [{ name: "web", ports, hasNativeIpv6: false, ...setting }];
    const findings = inNamespace(network.router, () => judgeServices(observePublishingHost("s0"), services));
    const said = portRuleFindings(findings).map(({ details }) => `${details?.code} ${details?.rule}`);
    if (found) t.regex(said.join("\n"), found);
    t.is(said.length, found ? 1 : 0, said.join("\n"));
  });
}

const OFFICE_ONLY = `${ENGINE}; ${iptables(`-A DOCKER-USER -i c0 ! -s ${OFFICE} -j DROP`)}`;
const RELAYED: readonly (readonly [title: string, script: string, closedTo?: string, addresses?: string[]])[] = [
  ["no rules", ""],
  ["an engine's policy", ENGINE],
  ["a rule for incoming packets", DENY],
  ["a ban", BAN.replace("INPUT", "FORWARD")],
  ["a ban of some networks", nft("forward", "ip saddr { 0.0.0.0/2, 127.0.0.0/8 } drop")],
  ["a limit of the rate", nft("forward", "limit rate over 9/second drop")],
  ["a drop of another port", nft("forward", "tcp dport 81 drop")],
  ["a drop of the port", `${ENGINE}; ${iptables("-A DOCKER-USER -m conntrack --ctorigdstport 8080 -j DROP")}`, "all"],
  ["a drop of the task's port", nft("forward", "tcp dport 80 drop"), "all"],
  ["a drop before the translation", iptables("-t raw -A PREROUTING -p tcp --dport 8080 -j DROP"), "all"],
  ["a policy", nft("forward", "policy drop"), "all"],
  ["a policy, for a port without IPv4", nft("forward", "policy drop"), undefined, ["::/0"]],
  ["rules for an office", OFFICE_ONLY, "strangers"],
  ["rules for private clients", PRIVATE_ONLY, "strangers"],
  ["rules for an office in both families", `${OFFICE_ONLY}; ip6tables -A INPUT ! -s 2001:db8::/32 -j DROP`],
];

for (const [title, script, closedTo, addresses] of RELAYED) {
  kernelTest(`the relay and ${title}`, { needs: NEEDS }, (t) => {
    using network = makeNetwork();
    shell(network.router, `ip address add 2001:db8:1::1/64 dev c0 nodad; ${script}`);
    const ports = [{ protocol: "tcp", port: 8080, count: 1, targetPort: 80, addresses }] as const;
    const [closure] = inNamespace(network.router, () => relayClosures(observePublishingHost("s0", true), ports));
    t.is(closure && (closure.isForAll ? "all" : "strangers"), closedTo);
  });
}

const BLOCKED: readonly (readonly [title: string, script: string, isRestricted: boolean])[] = [
  ["a policy", iptables("-P FORWARD DROP"), false],
  ["a last rule", iptables("-A FORWARD -j REJECT"), false],
  ["the rules of a VPN", nft("forward", "policy drop; iifname wg0 accept"), false],
  ["a rule in DOCKER-USER", `${ENGINE}; ${iptables("-A DOCKER-USER -j DROP")}`, true],
  ["a rule for the interface", iptables("-A FORWARD -i c0 -j DROP"), true],
  ["a ban and a policy", nft("forward", `policy drop; ip saddr ${CLIENT} drop`), true],
  ["an allow list that forgets answers", nft("forward", `policy drop; ct state new ip saddr ${OFFICE} accept`), true],
];

for (const [title, script, isRestricted] of BLOCKED) {
  kernelTest(
    `against ${title}, a rule for the whole bridge is ${isRestricted ? "not " : ""}advised`,
    { needs: NEEDS },
    (t) => {
      using network = makeNetwork();
      shell(network.router, script);
      const [toTasks] = inNamespace(network.router, () => checkTrafficPaths({ bridge: "s0", vxlanPort: 4789 }));
      t.deepEqual(
        toTasks!.obstacles.map((one) => [one.isRestricted === true, /s0 (accept|-j ACCEPT)$/.test(one.remedy)]),
        [[isRestricted, !isRestricted]],
      );
    },
  );
}

test("the check of native ports leaves out those whose list refuses strangers", (t) => {
  const port = { protocol: "tcp", publishedPort: 8080, targetPort: 80, addresses: [] };
  const isChecked = (allowFrom?: string) =>
    isForStrangers(port, [{ name: "web", ports: [port], hasNativeIpv6: true, allowFrom }]);
  t.deepEqual([undefined, "::/0", "none:81", OFFICE, "2001:db8::/32"].map(isChecked), [true, true, true, false, false]);
});
