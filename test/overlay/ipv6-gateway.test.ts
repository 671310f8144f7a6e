import { RETURN_TABLES } from "../../overlay/administered.js";
import { IPV6_FORWARDING, IPV6_OFF_FOR_NEW_LINKS } from "../../overlay/ipv6-settings.js";
import { networkNamespace, sandboxNamespace } from "../../overlay/names.js";
import { pairedIpv6 } from "../../overlay/paired-ipv6.js";
import { SourceGuards } from "../../overlay/source-guard.js";
import type { NodeWanted, Sandbox } from "../../overlay/wanted.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { GATEWAY_BRIDGE, HostBed, isSilent, pings, pings6, run, runIn, type TestHost } from "./host-bed.js";

const NEEDS = { needs: ["vxlan", "bridge", "ipv6"] } as const;
const MARK = RETURN_TABLES.first + 2;
const ROUTER = pairedIpv6("10.77.0.2");
const TASK = pairedIpv6("10.77.0.3");

/** Returns a node with a sandbox that forwards, and a task that has return routes through it. */
function node(hasIpv6: boolean, task: Partial<Sandbox> = {}, isGuarded = false): NodeWanted {
  const both = (addressPrefix: string) => ({
    addressPrefix,
    ...(hasIpv6 && { addressPrefix6: pairedIpv6(addressPrefix) }),
  });
  const link = (n: number) => ({
    networkId: "net",
    name: "eth0",
    mac: `02:42:0a:4d:00:0${n}`,
    ...both(`10.77.0.${n}/24`),
  });
  const back = (via: string) => ({ mark: MARK, mask: 0xffffffff, table: MARK, via, interfaceName: "eth0" });
  const six = hasIpv6 && { gatewayPrefix6: pairedIpv6("10.77.0.1/24") };
  return {
    gatewayBridge: { name: GATEWAY_BRIDGE, mtu: 1500, ...both("172.18.0.1/16") },
    networks: [
      { id: "net", vni: 4097, gatewayPrefix: "10.77.0.1/24", ...six, mtu: 1450, vxlanPort: 4789, remotes: [] },
    ],
    sandboxes: [
      {
        id: "router",
        interfaces: [link(2)],
        gateway: { name: "eth1", ...both("172.18.0.2/16") },
        returnRoutes: [],
        sysctls: { ...IPV6_OFF_FOR_NEW_LINKS, ...(hasIpv6 && { [IPV6_FORWARDING]: "1" }) },
      },
      {
        id: "task",
        interfaces: [{ ...link(3), isGuarded }],
        gateway: { name: "eth1", ...both("172.18.0.3/16"), ...(hasIpv6 && { sourceAddress6: TASK }) },
        returnRoutes: hasIpv6 ? [back("10.77.0.2"), back(ROUTER)] : [back("10.77.0.2")],
        sysctls: IPV6_OFF_FOR_NEW_LINKS,
        ...task,
      },
    ],
  };
}

/** Lists the IPv6 addresses, routes and mark rules of the host's bridge and of the node's namespaces. */
function ipv6Of(host: TestHost): string {
  const places = [
    networkNamespace(host.nodeId, "net"),
    ...["router", "task"].map((id) => sandboxNamespace(host.nodeId, id)),
  ];
  const lines = [
    run("ip", "-n", host.namespace, "-6", "-o", "address", "show", "dev", GATEWAY_BRIDGE),
    ...places.flatMap((place) => ["address", "route", "rule"].map((what) => run("ip", "-n", place, "-6", "-o", what))),
  ].flatMap((text) => text.split("\n"));
  return lines.filter((line) => /fd3c|fe80|fwmark/.test(line)).join("\n");
}

for (const isAdministered of [false, true]) {
  kernelTest(
    `IPv6 comes and goes on a live node, and its links stay${isAdministered ? ", also for a task that administers them" : ""}`,
    NEEDS,
    (t) => {
      const host = HostBed.of(t, { hosts: 1 }).hosts[0]!;
      const task = sandboxNamespace(host.nodeId, "task");
      run("ip", "-n", host.namespace, "address", "add", "2001:db8::1/64", "dev", "eth0", "nodad");
      host.reconcile(node(false, { isAdministered }));
      const steps: string[] = [];
      for (const hasIpv6 of [true, false, true, false]) {
        const wanted = node(hasIpv6, { isAdministered });
        for (const part of ["extend", "trim"] as const) {
          const { failures } = host.reconcile(wanted, { part, verify: false, trace: (text) => steps.push(text) });
          t.deepEqual(
            failures.map(({ text }) => text),
            [],
          );
        }
        t.deepEqual(host.drift(wanted), []);
        t.true(pings(task, "172.18.0.1"));
        if (!hasIpv6) {
          t.is(ipv6Of(host), "");
          continue;
        }
        t.regex(ipv6Of(host), /default via fd3c:9a51:7be2::ac12:1 dev eth1 .*src fd3c:9a51:7be2::a4d:3/);
        t.regex(
          run("ip", "-n", task, "-6", "route", "get", "2001:db8::9", "mark", String(MARK)),
          /via \S+a4d:2 dev eth0/,
        );
        t.true(pings6(task, ROUTER));
        t.true(pings6(host.namespace, pairedIpv6("172.18.0.3")));
      }
      t.deepEqual(
        steps.filter((text) => /^(remove link|add (veth|bridge|VXLAN))|\bup\b/.test(text)),
        [],
      );
      t.regex(run("ip", "-n", host.namespace, "-6", "address", "show", "dev", "eth0"), /2001:db8::1\/64/);
    },
  );
}

kernelTest(
  "the bridge and a sandbox resolve neighbours for the IPv6 packets that they forward, also after a repair",
  NEEDS,
  (t) => {
    const bed = HostBed.of(t, { hosts: 1 });
    const host = bed.hosts[0]!;
    const router = sandboxNamespace(host.nodeId, "router");
    const task = sandboxNamespace(host.nodeId, "task");
    t.deepEqual(host.reconcile(node(true), { verify: false }).failures, []);
    t.deepEqual(host.drift(node(true)), []);
    run("ip", "-n", host.namespace, "address", "add", "2001:db8::1/64", "dev", "eth0", "nodad");
    run("ip", "-n", bed.client, "address", "add", "2001:db8::9/64", "dev", "eth0", "nodad");
    run("ip", "-n", bed.client, "route", "add", TASK, "via", "2001:db8::1");
    runIn(host.namespace, "sysctl", "-qw", `${IPV6_FORWARDING}=1`);
    const tamperings = [
      () => run("ip", "-n", host.namespace, "-6", "address", "flush", "dev", GATEWAY_BRIDGE),
      () => run("ip", "-n", router, "-6", "address", "flush", "scope", "link"),
      () => run("ip", "-n", task, "-6", "route", "del", "default"),
      () => run("ip", "-n", task, "-6", "rule", "del", "priority", "100"),
    ];
    for (const tamper of tamperings) {
      tamper();
      t.notDeepEqual(host.drift(node(true)), []);
      t.deepEqual(host.reconcile(node(true)).drift, []);
    }
    run("ip", "-n", host.namespace, "route", "add", TASK, "via", pairedIpv6("172.18.0.2"));
    t.true(pings6(bed.client, TASK), "by the bridge, the sandbox's overlay link, and the task's gateway link");
  },
);

kernelTest(
  "a guarded interface passes IPv6 from its own address alone",
  { needs: [...NEEDS.needs, "nftables"] },
  (t) => {
    const host = HostBed.of(t, { hosts: 1 }).hosts[0]!;
    const router = sandboxNamespace(host.nodeId, "router");
    const task = sandboxNamespace(host.nodeId, "task");
    const wanted = node(true, {}, true);
    host.reconcile(wanted);
    const guards = new SourceGuards(host.nodeId);
    t.deepEqual([guards.apply(wanted), guards.apply(wanted)], [1, 0]);
    t.true(pings6(router, TASK));
    run("ip", "-n", task, "neigh", "flush", "all");
    t.true(pings6(task, ROUTER));
    const other = pairedIpv6("10.77.0.9");
    runIn(task, "sysctl", "-qw", "net.ipv6.conf.eth0.proxy_ndp=1", `${IPV6_FORWARDING}=1`);
    runIn(task, "ip", "ntable", "change", "name", "ndisc_cache", "dev", "eth0", "proxy_delay", "0");
    run("ip", "-n", task, "neigh", "add", "proxy", other, "dev", "eth0");
    t.true(isSilent(router, other));
    t.notRegex(run("ip", "-n", router, "neigh", "show", other), /lladdr/, "an advertisement for another address");
    run("ip", "-n", task, "address", "add", `${other}/120`, "dev", "eth0", "nodad");
    run("ip", "-n", router, "neigh", "replace", other, "lladdr", "02:42:0a:4d:00:03", "dev", "eth0");
    t.true(isSilent(router, other), "another source");
    guards.apply(node(true));
    t.true(pings6(router, other), "without the guard");
  },
);
