/** Tests on the real kernel which firewalls treat a native port differently from a relayed one. The router is the host, and `s0` its bridge. */
import { checkForwardedIpv6 } from "../../netns/host-firewall/traffic-paths.js";
import { inNamespace } from "../../netns/namespace.js";
import { nativePortChanges, observeIpv6Host } from "../../src/firewall/native-ports.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { makeNetwork, shell } from "../netns/packet-filter/network.js";

const NEEDS = ["ipv6", "nftables", "iptables-nft"] as const;
const CLOSE = "ip6tables -A INPUT -p tcp --dport 8080 -j DROP";
const RULE = "ip6tables-nft filter: -A INPUT -p tcp -m tcp --dport 8080 -j DROP";
const nft = (hook: string, rules: string) =>
  `nft 'table inet filter { chain ${hook} { type filter hook ${hook} priority 0; ${rules}; }; }'`;

interface Case {
  readonly title: string;
  readonly script: string;
  readonly addresses?: string[];
  readonly bypassedRule?: string;
  readonly closingRule?: string;
}

const CASES: readonly Case[] = [
  { title: "no rules", script: "" },
  { title: "a rule for IPv4", script: CLOSE.replace("ip6tables", "iptables") },
  { title: "a rule for another port", script: CLOSE.replace("8080", "80") },
  { title: "a rule in the input chain", script: CLOSE, bypassedRule: RULE },
  { title: "a port on an interface with such a rule", script: CLOSE, addresses: ["c0"], bypassedRule: RULE },
  { title: "a port on the loopback", script: CLOSE, addresses: ["::1"] },
  {
    title: "an allow list",
    script: nft("input", "policy drop; ip6 saddr 2001:db8::/32 tcp dport 8080 accept"),
    bypassedRule: "nft inet filter: policy of chain input",
  },
  {
    title: "a ban",
    script: nft("input", "ip6 saddr 2001:db8::7 reject"),
    bypassedRule: "nft inet filter: ip6 saddr 2001:db8::7 reject with icmpv6 port-unreachable",
  },
  { title: "an input chain that admits the port", script: nft("input", "policy drop; tcp dport 8080 accept") },
  {
    title: "rules in both chains",
    script: `${CLOSE}; ip6tables -A FORWARD -p tcp -m conntrack --ctorigdstport 8080 -j DROP`,
  },
  {
    title: "the same allow list in both chains",
    script: [CLOSE, "ip6tables -I FORWARD -o s0 -p tcp -m conntrack --ctorigdstport 8080 --ctdir ORIGINAL -j DROP"]
      .map((rule) => rule.replace("-p", "! -s 2001:db8::/32 -p"))
      .join("; "),
  },
  { title: "a rule before both chains", script: CLOSE.replace("-A INPUT", "-t raw -A PREROUTING") },
  {
    title: "a forward chain that drops",
    script: nft("forward", "policy drop"),
    closingRule: "nft inet filter: policy of chain forward",
  },
  {
    title: "the policy of a Docker Engine",
    script: `ip6tables -N DOCKER-USER; ip6tables -A FORWARD -j DOCKER-USER; ip6tables -P FORWARD DROP; ${CLOSE}`,
    bypassedRule: RULE,
  },
];

for (const { title, script, addresses = [], bypassedRule = "", closingRule = "" } of CASES) {
  kernelTest(`a native port and ${title}`, { needs: NEEDS }, async (t) => {
    using network = makeNetwork();
    shell(network.router, script);
    const host = inNamespace(network.router, () => observeIpv6Host("s0"));
    const port = { protocol: "tcp", publishedPort: 8080, targetPort: 80, addresses };
    t.deepEqual(await nativePortChanges(host, [port]), [{ bypassedRule, closingRule }]);
  });
}

kernelTest(
  "a forward chain is reported for the IPv6 traffic that it drops, until the remedy has run",
  { needs: NEEDS },
  (t) => {
    using network = makeNetwork();
    const { router } = network;
    const remedies = (hasNativePorts: boolean, hasOutbound: boolean) =>
      inNamespace(router, () => checkForwardedIpv6("s0", { hasNativePorts, hasOutbound })).flatMap(({ obstacles }) =>
        obstacles.map(({ remedy }) => remedy),
      );
    shell(router, "iptables -P FORWARD DROP");
    t.deepEqual(remedies(true, true), []);
    shell(router, "ip6tables -P FORWARD DROP");
    t.deepEqual(remedies(true, false), [
      "ip6tables-nft -I FORWARD -o s0 -j ACCEPT",
      "ip6tables-nft -I FORWARD -i s0 -j ACCEPT",
    ]);
    shell(router, "ip6tables -A FORWARD -m conntrack --ctstate DNAT,ESTABLISHED -j ACCEPT");
    t.deepEqual(remedies(true, false), []);
    t.deepEqual(remedies(false, true), ["ip6tables-nft -I FORWARD -i s0 -j ACCEPT"]);
    for (const command of remedies(true, true)) shell(router, command);
    t.deepEqual(remedies(true, true), []);
  },
);
