/** A sandbox whose task administers its network, on the real kernel. */
import { spawnSync } from "node:child_process";
import * as fc from "fast-check";
import { sandboxNamespace } from "../../overlay/names.js";
import type { NodeWanted } from "../../overlay/wanted.js";
import { forAll } from "../for-all.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { rounds } from "../soak.js";
import { HostBed, run, runIn } from "./host-bed.js";
import { SAMPLE } from "./sample-wanted.js";

const NEEDS = { needs: ["vxlan", "bridge"] } as const;

/** @param nodes the last bytes of the ingress sandboxes to which return routes lead */
function wantedWith(nodes: readonly number[], isAdministered = true): NodeWanted {
  const returnRoutes = nodes.map((node) => {
    const table = 0x40000000 + node;
    return { mark: table, mask: 0xffffffff, table, via: `10.0.1.${node}`, interfaceName: "eth0" };
  });
  return { ...SAMPLE, sandboxes: [{ ...SAMPLE.sandboxes[0]!, returnRoutes, isAdministered }] };
}

/** Runs commands of ip(8), some of which the kernel may refuse. */
function attempt(namespace: string, commands: readonly string[]): void {
  spawnSync("ip", ["-n", namespace, "-force", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}

/** Lists what the sandbox has, without the return routes and their rules. */
function objectsOf(namespace: string): readonly string[] {
  const listings = ["-4 -o address", "-4 route show table all", "rule", "-br link"];
  const lines = listings.flatMap((words) => run("ip", "-n", namespace, ...words.split(" ")).split("\n"));
  // The kernel notices a carrier some time after a link is set up.
  const stable = lines.map((line) => line.replace(/ linkdown| +(UP|DOWN|UNKNOWN|LOWERLAYERDOWN) .*/, "").trim());
  return stable.filter((line) => !/(table|lookup) 10737418\d\d/.test(line));
}

const link = fc.constantFrom("lo", "eth0", "eth1", "br9", "docker0", "v0", "v1", "vx");
const prefix = fc.constantFrom("0.0.0.0/0", "0.0.0.0/1", "10.0.1.0/24", "10.9.0.0/16", "172.18.0.0/16", "192.0.2.1/32");
const table = fc.constantFrom(254, 52, 100, 51_820);
const priority = fc.constantFrom("", "pref 1", "pref 100", "pref 5270", "pref 32100");
const command = fc.oneof(
  fc.constantFrom(
    "link add br9 up type bridge",
    "link add docker0 up type bridge",
    "link add v0 up type veth peer name v1",
    "link add vx up type vxlan id 7 dstport 8472",
    "link set v0 master br9",
    "route del default",
  ),
  fc.tuple(fc.nat(3), link).map(([at, name]) => `address add 10.${at}.1.9/24 dev ${name}`),
  fc.tuple(prefix, link, table).map(([to, name, number]) => `route replace ${to} dev ${name} table ${number}`),
  fc.tuple(prefix, table).map(([to, number]) => `route replace blackhole ${to} table ${number}`),
  fc
    .tuple(priority, fc.constantFrom("fwmark 7", "not fwmark 51820", "to 10.0.0.0/8"), table)
    .map(([place, selector, number]) => `rule add ${place} ${selector} lookup ${number}`),
);

kernelTest("no link, address, route or rule of the task changes, while nodes come and go", NEEDS, async (t) => {
  const [host] = HostBed.of(t, { hosts: 1 }).hosts;
  const sandbox = sandboxNamespace(host!.nodeId, "task1");
  await forAll(t, [fc.array(command, { minLength: 4, maxLength: 24 })], { numRuns: rounds(8, 300) }, (commands) => {
    host!.reconcile({ ...SAMPLE, sandboxes: [] });
    host!.reconcile(wantedWith([2, 3]));
    attempt(sandbox, commands);
    const before = objectsOf(sandbox);
    const { failures, drift } = host!.reconcile(wantedWith([3, 5]));
    t.deepEqual(objectsOf(sandbox), before);
    // The kernel refuses a new return route when the task has taken its gateway's subnet away from our link.
    const takesSubnet = commands.some((one) => / 10\.0\.1\./.test(one));
    const problems = [...failures.map(({ text }) => text), ...drift.map(({ key }) => key)];
    t.deepEqual(
      problems.filter((text) => !(takesSubnet && /0\.0\.0\.0\/0 table 10737418/.test(text))),
      [],
    );
  });
});

kernelTest("our addresses and return routes are restored, but not the default route or a setting", NEEDS, (t) => {
  const [host] = HostBed.of(t, { hosts: 1 }).hosts;
  const sandbox = sandboxNamespace(host!.nodeId, "task1");
  const wanted = wantedWith([2]);
  const routes = () => run("ip", "-n", sandbox, "-4", "route", "show", "table", "all");
  host!.reconcile(wanted);
  t.regex(routes(), /^default via 172\.18\.0\.1/m, "a new sandbox is complete");
  attempt(sandbox, ["address flush dev eth0", "link del eth1", "rule flush", "rule add pref 32766 lookup main"]);
  runIn(sandbox, "sh", "-c", "echo 2 >/proc/sys/net/ipv4/conf/all/rp_filter");
  t.deepEqual(host!.reconcile(wanted).drift, []);
  t.regex(run("ip", "-n", sandbox, "-br", "address"), /eth0.* 10\.0\.1\.4\/24.*eth1.* 172\.18\.0\.3\/16/s);
  t.deepEqual(routes().match(/^default.*?table \d+|^default.*/gm), ["default via 10.0.1.2 dev eth0 table 1073741826"]);
  t.is(runIn(sandbox, "cat", "/proc/sys/net/ipv4/conf/all/rp_filter"), "2\n");
});

kernelTest("return rules step ahead of the task's rules, and go back in an ordinary sandbox", NEEDS, (t) => {
  const [host] = HostBed.of(t, { hosts: 1 }).hosts;
  const sandbox = sandboxNamespace(host!.nodeId, "task1");
  const priorities = () => run("ip", "-n", sandbox, "rule").match(/^\d+(?=:.*0x4000)/gm);
  host!.reconcile(wantedWith([2], false));
  host!.reconcile(wantedWith([2]));
  attempt(sandbox, ["route add blackhole default table 51820", "rule add not fwmark 51820 lookup 51820"]);
  host!.reconcile(wantedWith([2]));
  t.deepEqual(priorities(), ["31998"]);
  t.regex(run("ip", "-n", sandbox, "route", "get", "192.0.2.1", "mark", "0x40000002"), /via 10\.0\.1\.2 /);
  host!.reconcile(wantedWith([2], false));
  t.deepEqual(priorities(), ["100"]);
});
