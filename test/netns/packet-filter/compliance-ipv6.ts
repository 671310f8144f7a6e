/** What differs between the families: addresses in matches and in translations, and ICMPv6. */
import type { PacketMatch, PacketRule } from "../../../netns/packet-filter/rules.js";
import type { DeclareTest } from "./bed.js";
import { ADDRESS, shell } from "./network.js";
import { askTcp, askUdp, serve, type Target } from "./traffic.js";

const CLIENT = "fd77:1::2";
const PORT = 86;
const SERVER = { address: ADDRESS.server6, port: PORT };
const ROUTER = { address: ADDRESS.router6, port: PORT };
const REFUSED = "ECONNREFUSED";
const ANSWERED = `server ${CLIENT}`;

type Rule = Omit<PacketRule, "key" | "family">;

interface Case {
  readonly title: string;
  /** The rules of the router. */
  readonly rules: readonly Rule[];
  readonly to?: Target;
  readonly outcome: string;
}

const refuse = (match: PacketMatch): Rule => ({
  hook: "forward",
  match: { inInterface: "c0", ...match },
  action: { kind: "reject" },
});
const leaving = (action: Rule["action"]): Rule => ({ hook: "postrouting", match: { source: CLIENT }, action });
const arriving = (action: Rule["action"], match: PacketMatch): Rule[] =>
  (["tcp", "udp"] as const).map((protocol) => ({
    hook: "prerouting",
    match: { protocol, ...match },
    action,
  }));

const MATCHES: readonly [PacketMatch, string][] = [
  [{ source: "FD77:1:0::2" }, REFUSED],
  [{ source: "fd77:1::3" }, ANSWERED],
  [{ source: "fd77:1::/126" }, REFUSED],
  [{ source: "fd77:1::/127" }, ANSWERED],
  [{ destination: "fd77:2::/64" }, REFUSED],
  [{ notDestination: "fd77:2::/64" }, ANSWERED],
  [{ source: "fd77::/16", notSource: "fd77:2::/32" }, REFUSED],
  [{ source: "fd77::/16", notSource: "fd77:1::/32" }, ANSWERED],
  [{ sourceMac: ADDRESS.clientMac, sourceLocal: false, destinationLocal: false }, REFUSED],
  [{ destinationLocal: true }, ANSWERED],
  [{ originalDestination: SERVER.address }, REFUSED],
  [{ icmp6: "any" }, ANSWERED],
];

const CASES: readonly Case[] = [
  ...MATCHES.map(([match, outcome]) => ({ title: JSON.stringify(match), rules: [refuse(match)], outcome })),
  {
    title: "dnat to an address and port",
    rules: arriving({ kind: "dnat", ...SERVER }, { destinationLocal: true, destinationPorts: [8080, 8082] }),
    to: { ...ROUTER, port: 8080 },
    outcome: ANSWERED,
  },
  {
    title: "dnat to an address",
    rules: arriving({ kind: "dnat", address: "fd77:2:0::2" }, { destination: ROUTER.address }),
    to: ROUTER,
    outcome: ANSWERED,
  },
  { title: "redirect", rules: arriving({ kind: "redirect", port: PORT }, {}), outcome: `router ${CLIENT}` },
  { title: "masquerade", rules: [leaving({ kind: "masquerade" })], outcome: "server fd77:2::1" },
  { title: "snat", rules: [leaving({ kind: "snat", address: ROUTER.address })], outcome: `server ${ROUTER.address}` },
  { title: "map-source", rules: [leaving({ kind: "map-source", prefix: "fd78::/16" })], outcome: "server fd78:1::2" },
  {
    title: "marks",
    rules: [
      { hook: "prerouting", match: {}, action: { kind: "connection-mark", value: 0x42 } },
      { hook: "prerouting", match: {}, action: { kind: "mark", value: 0x200 } },
      { hook: "prerouting", match: {}, action: { kind: "restore-mark", mask: 0x0f } },
      refuse({ mark: { value: 0x202 }, connectionMark: { value: 0x42 } }),
    ],
    outcome: REFUSED,
  },
  {
    title: "zone and notrack",
    rules: [
      { hook: "prerouting", match: { inInterface: "c0" }, action: { kind: "zone" } },
      { hook: "output", match: { destination: "2001:db8::/32" }, action: { kind: "notrack" } },
      leaving({ kind: "masquerade" }),
    ],
    outcome: "server fd77:2::1",
  },
  {
    title: "neighbour discovery passes a chain that drops everything else",
    rules: [
      { hook: "input", match: { icmp6: "neighbour-discovery" }, action: { kind: "accept" } },
      { hook: "input", match: {}, action: { kind: "drop" } },
    ],
    outcome: ANSWERED,
  },
];

export function declareIpv6Tests(declare: DeclareTest): void {
  for (const { title, rules, to = SERVER, outcome } of CASES) {
    declare(`ip6: ${title}`, async (t, { network: { client, router, server }, apply }) => {
      const responders = [await serve(server, "server", PORT, "::"), await serve(router, "router", PORT, "::")];
      t.teardown(() => {
        for (const responder of responders) responder.close();
      });
      const wanted = rules.map((rule, index) => ({ key: `rule/${index}`, family: "ip6" as const, ...rule }));
      t.true(apply(router, wanted) > 0);
      t.is(apply(router, wanted), 0, "the rules are read back as they were written");
      for (const namespace of [client, router]) shell(namespace, "ip -6 neighbour flush all");
      t.is(await askTcp(client, to), outcome);
      t.is(await askUdp(client, to), outcome);
    });
  }
}
