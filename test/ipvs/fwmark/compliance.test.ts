import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { release } from "node:os";
import { AF } from "../../../ipvs/family.js";
import { wantedFrontends } from "../../../ipvs/frontends.js";
import { FwmarkLoadBalancer } from "../../../ipvs/fwmark/driver.js";
import { planIpvs } from "../../../ipvs/fwmark/ipvs-plan.js";
import { wantedIpvs } from "../../../ipvs/fwmark/ipvs-state.js";
import { MARK_SETS, type Marking } from "../../../ipvs/fwmark/mark-sets.js";
import { NO_RULES, rebuildInput } from "../../../ipvs/fwmark/restore-plan.js";
import { ipvsSettings } from "../../../ipvs/fwmark/settings.js";
import { UDP_MARK_OFFSET } from "../../../ipvs/fwmark/udp-services.js";
import { KernelSockets } from "../../../ipvs/kernel-sockets.js";
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { setSysctls } from "../../../ipvs/sysctl.js";
import { planRoutes, wantedRoutes, writeRoutes } from "../../../ipvs/virtual-routes.js";
import { IpsetSocket } from "../../../native-bindings/ipset/socket.js";
import { findIptables, type IptablesCommands, restoreTables } from "../../../netns/packet-filter/iptables-command.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { type ProbeName, probe } from "../../kernel/probes.js";
import { Conversation, outcome, UdpCaller } from "../compliance/clients.js";
import { type DriverUnderTest, drifted, TAMPERED } from "../compliance/driver.js";
import { FAMILY_FIXTURES, type FamilyFixture } from "../compliance/family-fixture.js";
import { complianceSuite } from "../compliance/suite.js";
import { openTrafficBed } from "../compliance/traffic.js";

const run =
  (file: string) =>
  (...words: string[]) =>
    execFileSync(file, words, { encoding: "utf8" });
const ip = run("ip");
const ipvsadm = run("ipvsadm");
const nft = run("/usr/sbin/nft");
const iptables = run("iptables-legacy");
const ip6tables = run("ip6tables-legacy");
const legacy = findIptables("legacy");
/** Whether this runs in the User-Mode Linux bed of `npm test`, where each program takes a second. */
const isShort = process.env.TSWARM_KERNEL_ADDS !== undefined;

for (const marking of ["ipset", "nftables", "rules"] as const) {
  const driver = driverWith(marking);
  complianceSuite(kernelTest, driver);
  kernelTest.serial(
    `${driver.name}: takes over from release 0.1.0 without losing a connection or leaving a rule`,
    { needs: driver.needs.ip, long: driver.isLong ?? false },
    async (t) => {
      const { service, WEB, VIP, PUBLISHED } = FAMILY_FIXTURES.ip;
      await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
      const { client } = shop;
      client.inside(() => writeAsReleased([service([WEB[0]], { published: PUBLISHED })]));
      const conversation = await Conversation.open(client, VIP, 80);
      const udp = await UdpCaller.open(client, VIP, 80);
      t.is(await udp.outcome(), "web-1");
      const wanted = service(WEB, { published: PUBLISHED });
      shop.apply(wanted);
      t.is(await conversation.say("one"), "web-1: one");
      t.deepEqual([await udp.outcome(), await udp.outcome()], ["web-1", "web-1"]);
      t.regex(await outcome(client, VIP, 80), /^web-/);
      t.deepEqual(drifted(client.inside(() => driver.create().observe([wanted]))), []);
      const mangle = client.inside(() => iptables("-t", "mangle", "-S"));
      t.is(mangle.includes("-j MARK"), marking === "rules", mangle);
      conversation.close();
      udp.close();
    },
  );
}

/** Writes the state of a release that had rules for each service, and one IPVS service for all protocols. */
function writeAsReleased(services: readonly VirtualService[]): void {
  using kernel = new KernelSockets();
  kernel.ipvs.write(planIpvs(new Map(), wantedIpvs(services)).build);
  setSysctls(ipvsSettings(release()));
  restoreTables(commands(), "ip", rebuildInput(NO_RULES, wantedFrontends(services), "ip"));
  writeRoutes(kernel.route, planRoutes(new Map(), wantedRoutes(services)).write);
}

function commands(): IptablesCommands {
  if (typeof legacy === "string") throw new Error(legacy);
  return legacy;
}

/** User-Mode Linux would choose ipset, so `npm test` tries that. Only Debian's own kernel has IPVS and nf_tables together. */
function driverWith(marking: Marking): DriverUnderTest {
  const needs: readonly ProbeName[] = [marking === "nftables" ? "ipvs-nftables" : "ipvs", "iptables-legacy", "bridge"];
  const sets = { nftables: () => nft("list", "ruleset"), ipset: ipsets, rules: () => "" }[marking];
  return {
    name: `ipvs with ${marking}`,
    isLong: marking !== "ipset",
    needs: { ip: needs, ip6: [...needs, "ipvs-ipv6", "ip6tables-legacy"] },
    endsUnpublished: false,
    longDatagrams: { ip: ["EMSGSIZE", "web-1"], ip6: ["EMSGSIZE", "EMSGSIZE"] },
    sequences: isShort ? 1 : 5,
    many: isShort ? 100 : 1000,
    create: () => new FwmarkLoadBalancer(commands(), { balancesIpv6: probe("ipvs-ipv6") === undefined }, marking),
    addForeign,
    dump: () =>
      ipvsadm("-Sn") + sets() + rules(iptables) + rules(ip6tables) + ip("route", "show", "table", "local") + routes6(),
    tampering: {
      ip: {
        "interfaces answer for every address": () => writeFileSync("/proc/sys/net/ipv4/conf/all/arp_ignore", "0"),
        "IPVS no longer works with connection tracking": () => writeFileSync("/proc/sys/net/ipv4/vs/conntrack", "0"),
        ...tampering(FAMILY_FIXTURES.ip),
        ...markTampering(FAMILY_FIXTURES.ip, marking),
      },
      ip6: {
        "the loopback interface has no IPv6": () => writeFileSync("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "1"),
        ...tampering(FAMILY_FIXTURES.ip6),
        ...markTampering(FAMILY_FIXTURES.ip6, marking),
      },
    },
  };
}

function addForeign(): void {
  ipvsadm("-A", "-t", "10.98.0.1:80", "-s", "rr");
  ipvsadm("-a", "-t", "10.98.0.1:80", "-r", "10.98.0.2:80", "-m");
  ipvsadm("-A", "-f", "7", "-s", "rr");
  iptables("-t", "mangle", "-A", "OUTPUT", "-d", "10.98.0.1/32", "-j", "MARK", "--set-mark", "7");
  iptables("-A", "INPUT", "-s", "10.98.0.9/32", "-j", "DROP");
  ip("route", "add", "local", "10.98.0.1", "dev", "lo", "table", "local");
  if (probe("ipvs-ipv6") !== undefined) return;
  writeFileSync("/proc/sys/net/ipv6/conf/lo/disable_ipv6", "0");
  ipvsadm("-A", "-f", "7", "-6", "-s", "rr");
  ip6tables("-t", "mangle", "-A", "OUTPUT", "-d", "fd00:98::1/128", "-j", "MARK", "--set-mark", "7");
  ip6tables("-A", "INPUT", "-s", "fd00:98::9/128", "-j", "DROP");
  ip("-6", "route", "add", "local", "fd00:98::1", "dev", "lo", "table", "local");
}

function tampering({ family, VIP, web }: FamilyFixture): Readonly<Record<string, () => void>> {
  const six = family === "ip6" ? ["-6"] : [];
  const service = ["-f", `${TAMPERED.mark}`, ...six];
  const udpService = ["-f", `${TAMPERED.mark + UDP_MARK_OFFSET}`, ...six];
  const real = (address: string) => ["-r", family === "ip6" ? `[${address}]:0` : address];
  return {
    "IPVS was cleared": () => ipvsadm("-C"),
    "one destination was removed": () => ipvsadm("-d", ...service, ...real(web(11))),
    "one destination's weight was changed for UDP": () =>
      ipvsadm("-e", ...udpService, ...real(web(11)), "-m", "-w", "0"),
    "a destination was added": () => ipvsadm("-a", ...service, ...real(web(99)), "-m"),
    "the scheduler was changed": () => ipvsadm("-E", ...service, "-s", "wrr", "-p", "300"),
    "a service with a mark of our range was added": () => ipvsadm("-A", "-f", "4711", ...six, "-s", "rr"),
    "a route was deleted": () => ip(...six, "route", "del", "local", VIP, "table", "local"),
  };
}

function markTampering({ family, VIP }: FamilyFixture, marking: Marking): Readonly<Record<string, () => void>> {
  const table = [family, "tswarm-mangle"];
  if (marking === "nftables") {
    return {
      "the ruleset was flushed": () => nft("flush", "ruleset"),
      "a map was emptied": () => nft("flush", "map", ...table, "virtual-udp-marks"),
      "the input no longer refuses": () => nft("flush", "chain", ...table, "refuse"),
    };
  }
  const tables = family === "ip6" ? ip6tables : iptables;
  const markForOther = () => {
    if (marking === "rules") {
      tables(
        "-t",
        "mangle",
        "-R",
        "TSWARM-LB-CALL",
        "1",
        "-d",
        VIP,
        "-j",
        "MARK",
        "--set-mark",
        `${TAMPERED.otherMark}`,
      );
      return;
    }
    using socket = IpsetSocket.open();
    const name = `tswarm${family === "ip6" ? "6" : ""}-virtual-marks`;
    const set = { name, type: "hash:ip", family: AF[family], hasMarks: true } as const;
    socket.write([{ kind: "add", set, entry: { address: VIP, mark: TAMPERED.otherMark } }]);
  };
  return {
    "the mangle table was flushed": () => tables("-t", "mangle", "-F"),
    "one mark rule was deleted": () => tables("-t", "mangle", "-D", "TSWARM-LB-CALL", "1"),
    "the jump was deleted": () => tables("-t", "mangle", "-D", "OUTPUT", "-j", "TSWARM-LB-CALL"),
    "a virtual address is marked for another service": markForOther,
    "the input no longer refuses": () => tables("-F", "TSWARM-LB-REFUSE"),
    "the refusal lets pass": () => tables("-I", "TSWARM-LB-NOW", "1", "-j", "ACCEPT"),
  };
}

function ipsets(): string {
  using socket = IpsetSocket.open();
  return JSON.stringify([...socket.entries(MARK_SETS.ip.flatMap(({ name }) => [`tswarm-${name}`, `tswarm6-${name}`]))]);
}

/** Dumps the rules without counters, and without built-in chains that appear only because the table was used earlier. */
function rules(tables: typeof iptables): string {
  if (tables === ip6tables && probe("ipvs-ipv6") !== undefined) return "";
  return ["mangle", "filter"].map((table) => tables("-t", table, "-S")).join("");
}

/** Lists the local IPv6 routes except the kernel's own, which come and go with addresses. */
function routes6(): string {
  const lines = ip("-6", "route", "show", "table", "local").split("\n");
  return lines.filter((line) => !line.includes(" proto kernel ")).join("\n");
}
