import test from "ava";
import { parseIptablesSave } from "../../../netns/packet-filter/iptables-save.js";
import { findingLines } from "../../../src/cli/migrate/findings-text.js";
import { isRefusal } from "../../../src/migrate/check/findings.js";
import type { FirewallFacts, PublishedPort } from "../../../src/migrate/check/firewall/facts.js";
import { firewallFindings, firewallReturnFindings } from "../../../src/migrate/check/firewall/firewall-findings.js";
import { lines } from "../surveys.js";
import { DOCKER_RULES, filterTable, UFW_DOCKER } from "./firewall-rules.js";

const today = { link: "docker_gwbridge", address: "172.18.0.2", port: 8080 };
const MESH: PublishedPort = { protocol: "tcp", port: 8080, targetPort: 8080, hasIpv6: false, today };
const HOST_MODE: PublishedPort = {
  ...MESH,
  targetPort: 80,
  hasIpv6: true,
  today: { ...today, address: "172.18.0.5", port: 80 },
};
const ETH0 = { link: "eth0", address: "203.0.113.1" };

interface Case extends Partial<FirewallFacts> {
  readonly ip?: string;
  /** Further tables. */
  readonly more?: string;
  /** The rules of a host that has an IPv6 address. */
  readonly ip6?: string;
}

function factsOf({ ip = "", more = "", ip6, ...facts }: Case): FirewallFacts {
  const ruleset = (program: string, text: string) => ({
    saved: [{ program, tables: parseIptablesSave(text) }],
    native: [],
  });
  return {
    rules: {
      ip: ruleset("iptables", filterTable(`-P FORWARD${DOCKER_RULES}\n${ip}`) + more),
      ip6: ruleset("ip6tables", filterTable(ip6 ?? "")),
    },
    hostAddresses: [ETH0, ...(ip6 === undefined ? [] : [{ link: "eth0", address: "2001:db8::1" }])],
    ports: [MESH],
    oldBridge: { name: "docker_gwbridge", subnet: "172.18.0.0/16" },
    defaultBridge: undefined,
    newBridge: { name: "tswarm0", subnet: "172.19.0.0/16" },
    files: new Map(),
    ...facts,
  };
}

const BY_ORIGINAL_PORT = "DOCKER-USER -p tcp -m conntrack --ctorigdstport 8080 -j DROP";
const EXCEPT_OFFICE = "DOCKER-USER ! -s 192.0.2.0/24 -p tcp -m conntrack --ctorigdstport 8080 -j DROP";
const BY_SET = "DOCKER-USER -o docker_gwbridge -m set ! --match-set friends src -j DROP";
const CLOSE_IPV6 = "ip6tables -I INPUT ! -i lo -p tcp --dport 8080 -j DROP";
const TO_PORT = "-p tcp -m conntrack --ctorigdstport 8080 --ctdir ORIGINAL";
const REFUSED = /^refusal host m: the move would open port 8080\/tcp; .*--allow-open-ports/;

/** Each case has a pattern for each finding, and the commands of all. */
const CASES: readonly (readonly [
  title: string,
  setting: Case,
  findings: readonly RegExp[],
  commands?: readonly string[],
])[] = [
  ["Docker's own rules", {}, []],
  [
    "the rules that Docker 20 writes into FORWARD",
    { ip: "FORWARD -o docker_gwbridge -j DOCKER\nFORWARD -i docker_gwbridge -o docker_gwbridge -j DROP" },
    [],
  ],
  [
    "a drop by the old bridge",
    { ip: "DOCKER-USER -o docker_gwbridge -j DROP" },
    [/would open over IPv4 on eth0 for all clients; .*-o docker_gwbridge -j DROP"/, /need a copy/, REFUSED],
    ["iptables -I DOCKER-USER 2 -o tswarm0 -j DROP"],
  ],
  ["a drop that has its copy", { ip: "DOCKER-USER -o docker_gwbridge -j DROP\nDOCKER-USER -o tswarm0 -j DROP" }, []],
  [
    "a port for one prefix",
    { ip: 'DOCKER-USER ! -s 192.0.2.0/24 -d 172.18.0.0/16 -m comment --comment "a; b" -j DROP' },
    [/would open .* for all clients except 192\.0\.2\.0\/24;/, /need a copy/, REFUSED],
    ["iptables -I DOCKER-USER 2 ! -s 192.0.2.0/24 -d 172.19.0.0/16 -j DROP"],
  ],
  [
    "one banned client",
    { ip: "DOCKER-USER -s 192.0.2.7/32 -o docker+ -j DROP" },
    [/would open .* for 192\.0\.2\.7;/, /need a copy/, REFUSED],
    ["iptables -I DOCKER-USER 2 -s 192.0.2.7/32 -o tswarm0 -j DROP"],
  ],
  [
    "a drop by the address of the ingress sandbox",
    { ip: "DOCKER-USER -s 192.0.2.0/24 -j RETURN\nDOCKER-USER -d 172.18.0.2/32 -j DROP" },
    [/would open/, /cannot simply be copied/, REFUSED],
    [`iptables -I DOCKER-USER -i eth0 -o tswarm0 ! -s 192.0.2.0/24 ${TO_PORT} -j DROP`],
  ],
  [
    "a drop in Docker's own chain",
    { ip: "DOCKER-FORWARD -p tcp -m tcp --dport 8080 -j DROP" },
    [/would open/, REFUSED],
    [`iptables -I DOCKER-USER -i eth0 -o tswarm0 ${TO_PORT} -j DROP`],
  ],
  ["a drop by the original port, without IPv6", { ip: BY_ORIGINAL_PORT }, []],
  ["the same with IPv6, where the relay closes the port", { ip: BY_ORIGINAL_PORT, ip6: "" }, []],
  [
    "the same with a label that takes the port from the relay's rule",
    { ip: BY_ORIGINAL_PORT, ip6: "", ports: [{ ...MESH, hasIpv6Label: true }] },
    [/would open over IPv6/, REFUSED],
    [CLOSE_IPV6],
  ],
  [
    "the same with IPv6 closed, as ufw does it",
    { ip: BY_ORIGINAL_PORT, ip6: "-P INPUT\nINPUT -m rt --rt-type 0 -j DROP\nINPUT -s fe80::/10 -j ACCEPT" },
    [],
  ],
  [
    "the same with IPv6 open for one prefix",
    { ip: BY_ORIGINAL_PORT, ip6: "-P INPUT\nINPUT -s 2001:db8:1::/48 -j ACCEPT" },
    [],
  ],
  [
    "a port for one IPv4 prefix, and for one IPv6 prefix",
    { ip: EXCEPT_OFFICE, ip6: "-P INPUT\nINPUT -s 2001:db8:1::/48 -j ACCEPT" },
    [/^warning .*also serves IPv6 clients at port 8080/],
    [CLOSE_IPV6],
  ],
  [
    "a port for one IPv4 prefix, which the relay opens to private addresses",
    { ip: EXCEPT_OFFICE, ip6: "" },
    [/^warning .*also serves IPv6 clients at port 8080/],
    [CLOSE_IPV6],
  ],
  [
    "a port that is closed only until the commands have run",
    { ip: "DOCKER-USER ! -o docker_gwbridge -j DROP", ip6: "" },
    [/would be closed/, /simply be copied/, /^warning .*also serves IPv6/, /^warning .*to keep/],
    [CLOSE_IPV6, `iptables -I DOCKER-USER -i eth0 -o tswarm0 ${TO_PORT} -j ACCEPT`],
  ],
  [
    "a drop that the relay cannot judge",
    { ip: "DOCKER-USER -m set ! --match-set friends src -j DROP", ip6: "" },
    [/may open over IPv6/, /cannot evaluate/, REFUSED],
    [CLOSE_IPV6],
  ],
  [
    "a drop before the translation",
    { more: "*raw\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -p tcp -m tcp --dport 8080 -j DROP\nCOMMIT", ip6: "" },
    [],
  ],
  [
    "a public port with a banned client",
    { ip: "DOCKER-USER -s 192.0.2.7/32 -j DROP", ip6: "" },
    [/^warning .*also serves IPv6/],
    [CLOSE_IPV6],
  ],
  ["SCTP has no IPv6 listener", { ip6: "", ports: [{ ...MESH, protocol: "sctp" }] }, []],
  ["host mode has IPv6 today", { ip: BY_ORIGINAL_PORT, ip6: "", ports: [HOST_MODE] }, []],
  [
    "host mode on the engine's default bridge",
    {
      ip: "DOCKER-USER -o docker0 -p tcp -m tcp --dport 80 -j DROP",
      ports: [{ ...HOST_MODE, today: { link: "docker0", address: "172.17.0.2", port: 80 } }],
      defaultBridge: { name: "docker0", subnet: "172.17.0.0/16" },
    },
    [/would open/, /tasks without a network move from docker0/, REFUSED],
    [`iptables -I DOCKER-USER -i eth0 -o tswarm0 ${TO_PORT} -j DROP`],
  ],
  [
    "host mode through docker-proxy",
    { ip: "-P INPUT", ports: [{ ...HOST_MODE, today: undefined }] },
    [/would open .*policy of chain INPUT/, REFUSED],
    [`iptables -I DOCKER-USER -i eth0 -o tswarm0 ${TO_PORT} -j DROP`],
  ],
  ["ufw-docker keeps a port closed", { ip: UFW_DOCKER }, []],
  [
    "ufw-docker has opened a port",
    { ip: `${UFW_DOCKER}\nufw-user-forward -d 172.18.0.2/32 -p tcp -m tcp --dport 8080 -j ACCEPT` },
    [
      /would be closed .* except 10\.0\.0\.0\/8, 172\.16\.0\.0\/12, 192\.168\.0\.0\/16 by/,
      /simply be copied/,
      /^warning .*to keep/,
    ],
    [
      `iptables -I DOCKER-USER -i eth0 -o tswarm0 ${["10.0.0.0-10.255.255.255", "172.16.0.0-172.31.255.255", "192.168.0.0-192.168.255.255"].map((range) => `-m iprange ! --src-range ${range}`).join(" ")} ${TO_PORT} -j ACCEPT`,
    ],
  ],
  [
    "a rule for one of two addresses",
    {
      ip: "DOCKER-USER -d 172.18.0.2/32 -m conntrack --ctorigdst 203.0.113.2 -j DROP",
      hostAddresses: [ETH0, { ...ETH0, address: "203.0.113.2" }],
    },
    [/would open over IPv4 on 203\.0\.113\.2 /, /simply be copied/, REFUSED],
    [
      "iptables -I DOCKER-USER -i eth0 -o tswarm0 -p tcp -m conntrack --ctorigdst 203.0.113.2 --ctorigdstport 8080 --ctdir ORIGINAL -j DROP",
    ],
  ],
  [
    "a set of friends by the old bridge",
    { ip: `DOCKER-USER -m set --match-set banned src -j DROP\n${BY_SET}` },
    [/may open/, /cannot evaluate .*banned.*friends/, /need a copy/, REFUSED],
    ["iptables -I DOCKER-USER 3 -o tswarm0 -m set ! --match-set friends src -j DROP"],
  ],
  [
    "the same with its copy",
    { ip: `${BY_SET}\n${BY_SET.replace("docker_gwbridge", "tswarm0")}` },
    [/^warning .*cannot evaluate/],
  ],
  ["a program decides", { ip: "DOCKER-USER -j NFQUEUE --queue-num 1" }, [/^warning .*cannot evaluate .*NFQUEUE/]],
  [
    "a rule for another port is not mentioned",
    { ip: "DOCKER-USER -p tcp -m tcp --dport 22 -m recent --update -j DROP" },
    [],
  ],
  [
    "more than a hundred banned clients",
    {
      ip: Array.from({ length: 110 }, (_, at) => `DOCKER-USER -s 198.18.${at >> 6}.${(at % 64) * 4}/32 -j DROP`).join(
        "\n",
      ),
    },
    [/cannot evaluate .* and 5 more/],
  ],
  [
    "a database of the host, and a limit on outbound traffic",
    {
      ip: `INPUT -i docker_gwbridge -d 172.18.0.1/32 -j ACCEPT
           INPUT -s 172.16.0.0/12 -j ACCEPT
           INPUT -s 172.18.0.0/16 -j LOG --log-prefix "it's $x"
           INPUT ! -i docker_gwbridge -p tcp -m tcp --dport 5432 -j DROP
           DOCKER-USER -i docker_gwbridge ! -o docker_gwbridge -p tcp -m tcp --dport 25 -j DROP`,
    },
    [/need a copy/, /simply be copied: "[^"]*! -i docker_gwbridge[^"]*"$/, /^warning .*to keep/],
    [
      "iptables -I INPUT 4 -s 172.19.0.0/16 -j LOG --log-prefix 'it'\\''s $x'",
      "iptables -I INPUT 2 -i tswarm0 -d 172.18.0.1/32 -j ACCEPT",
      "iptables -I DOCKER-USER 2 -i tswarm0 ! -o tswarm0 -p tcp -m tcp --dport 25 -j DROP",
    ],
  ],
  [
    "configuration files",
    {
      files: new Map([
        ["/pg_hba.conf", "# 172.18.0.0/16\nhost all all 172.18.0.0/16 scram-sha-256"],
        ["/both", "allow 172.18.0.0/16;\nallow 172.19.0.0/16;"],
        ["/wide", "allow 172.16.0.0/12;\nlisten 172.18.0.1:80;"],
      ]),
    },
    [/^warning host m: \/pg_hba\.conf:2 names .* come from 172\.19\.0\.0\/16/],
  ],
];

for (const [title, setting, patterns, commands = []] of CASES) {
  test(`the firewall in a move: ${title}`, (t) => {
    const findings = firewallFindings(factsOf(setting), "host m", false);
    t.is(findings.length, patterns.length, lines(findings));
    for (const [at, pattern] of patterns.entries()) t.regex(lines(findings.slice(at, at + 1)), pattern);
    t.deepEqual(
      findings.flatMap((finding) => finding.commands ?? []),
      [...commands],
    );
  });
}

test("with the operator's consent nothing is refused, and each command is printed as one line", (t) => {
  const findings = firewallFindings(factsOf({ ip: "DOCKER-USER -d 172.18.0.2/32 -j DROP" }), "host m", true);
  t.false(findings.some(isRefusal));
  t.regex(lines(findings), /would open/);
  t.is(findingLines(findings, 80).at(-1), `        iptables -I DOCKER-USER -i eth0 -o tswarm0 ${TO_PORT} -j DROP`);
});

test("the way back names the rules that exist only for tswarm0, and refuses nothing", (t) => {
  const back = (ip: string) => lines(firewallReturnFindings(factsOf({ ip }), "host m"));
  t.regex(
    back("DOCKER-USER -o tswarm0 -j DROP"),
    /^warning .*review "iptables filter: -A DOCKER-USER -o tswarm0 -j DROP"$/,
  );
  t.is(back("DOCKER-USER -o tswarm0 -j DROP\nDOCKER-USER -o docker_gwbridge -j DROP"), "");
});
