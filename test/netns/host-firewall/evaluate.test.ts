import test from "ava";
import { findBlockingRule, type ProbePacket } from "../../../netns/host-firewall/evaluate.js";
import { iptablesFirewall } from "../../../netns/host-firewall/iptables-evaluate.js";
import { parseIptablesSave } from "../../../netns/packet-filter/iptables-save.js";

const PUBLISHED: ProbePacket = {
  hook: "forward",
  inInterface: "eth0",
  outInterface: "tswarm0",
  protocol: "tcp",
  state: "new",
  translated: true,
};

/** Rule sets for a FORWARD chain with policy DROP, each with what blocks the first packet to a published port, or undefined if it may pass. */
const RULES: readonly (readonly [title: string, rules: readonly string[], stop: string | undefined])[] = [
  ["nothing accepts it", ["FORWARD -o docker0 -j ACCEPT"], "policy"],
  ["its link is accepted", ["FORWARD -o tswarm0 -j ACCEPT"], undefined],
  ["links that begin so are accepted", ["FORWARD -o tswarm+ -j ACCEPT"], undefined],
  ["all other links are accepted", ["FORWARD ! -o tswarm0 -j ACCEPT"], "policy"],
  ["some clients are accepted", ["FORWARD -s 10.0.0.0/8 -j ACCEPT"], undefined],
  ["some ports are accepted", ["FORWARD -p tcp -m tcp --dport 8000:8080 -j ACCEPT"], undefined],
  ["another protocol is accepted", ["FORWARD -p udp -j ACCEPT"], "policy"],
  ["answers are accepted", ["FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"], "policy"],
  ["what was translated is accepted", ["FORWARD -m conntrack --ctstate DNAT -j ACCEPT"], undefined],
  [
    "a refusal comes first",
    ["FORWARD -i eth0 -j REJECT", "FORWARD -o tswarm0 -j ACCEPT"],
    "-A FORWARD -i eth0 -j REJECT",
  ],
  ["it is but logged", ["FORWARD -j LOG --log-prefix tswarm0"], "policy"],
  ["a program decides", ["FORWARD -j NFQUEUE --queue-num 1"], undefined],
  ["a chain accepts it", ["FORWARD -j OWN", "OWN -i eth1 -j RETURN", "OWN -o tswarm0 -j ACCEPT"], undefined],
  ["a chain lets it return before", ["FORWARD -j OWN", "OWN -i eth0 -j RETURN", "OWN -j ACCEPT"], "policy"],
  ["a chain that it does not return from", ["FORWARD -g OWN", "FORWARD -j ACCEPT"], "policy"],
  ["the chain that does not count accepts it", ["FORWARD -j OURS", "OURS -j ACCEPT"], "policy"],
];

for (const [title, rules, stop] of RULES) {
  test(title, (t) => {
    const chains = ["FORWARD DROP", "OWN -", "OURS -"].map((chain) => `:${chain} [0:0]`);
    const text = ["*filter", ...chains, ...rules.map((rule) => `-A ${rule}`), "COMMIT"].join("\n");
    const table = parseIptablesSave(text).get("filter")!;
    const found = findBlockingRule(
      iptablesFirewall(table, "FORWARD", (chain) => chain === "OURS"),
      PUBLISHED,
    );
    t.is(found && (found.rule ?? "policy"), stop);
  });
}
