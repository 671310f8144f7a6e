/** Tests with a real radvd that a host keeps its own IPv6, and routes nobody else's, while it forwards that of its tasks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { configuredForwarding, isForwarding } from "../../../netns/host-firewall/forwarding-setting.js";
import { inNamespace, type Namespace } from "../../../netns/namespace.js";
import type { PacketFilterName } from "../../../netns/packet-filter/choose.js";
import { hostFirewallPort } from "../../../src/agent/network/kernel/host-firewall-port.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { PROJECT } from "../../sources.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { ADDRESS, makeNetwork, type Network, shell } from "../packet-filter/network.js";

const RADVD = join(PROJECT, "build/radvd/usr/sbin/radvd");
const LIFETIME_SECONDS = 15;
const SETTINGS = "cd /proc/sys/net/ipv6/conf; grep . */forwarding */accept_ra";

/** The router namespace as a host that does not forward IPv6. `restart` makes a new firewall, as a restarted daemon does. */
function hostOf(t: ExecutionContext, name: PacketFilterName = "nftables") {
  const network = makeNetwork();
  t.teardown(() => network[Symbol.dispose]());
  const { router } = network;
  shell(router, "echo 0 >/proc/sys/net/ipv6/conf/all/forwarding");
  const stateDir = temporaryDirectory(t);
  const make = () =>
    inNamespace(router, () => hostFirewallPort({ bridgeName: "tswarm0", vxlanPort: 4789, stateDir }, name));
  let firewall = make();
  return {
    ...network,
    stateDir,
    restart: () => {
      firewall = make();
    },
    follow: (hasIpv6: boolean) =>
      inNamespace(router, () => {
        firewall.turnOnForwarding?.(hasIpv6);
        firewall.apply();
      }),
    leave: () => inNamespace(router, () => firewall.clear()),
    drift: () => inNamespace(router, () => firewall.observe()).filter(({ state }) => state !== "present"),
    isForwarding: () => inNamespace(router, () => isForwarding("ip6")),
  };
}

/** Returns whether a datagram of the client reaches the server. The answer to the ping shows that the router has dealt with it. */
function routes({ client, router, server }: Network): boolean {
  const received = () =>
    inNamespace(server, () => /^Udp6NoPorts\s+(\d+)/m.exec(readFileSync("/proc/thread-self/net/snmp6", "utf8"))![1]);
  const pingServer = `busybox ping6 -c 1 ${ADDRESS.server6}`;
  shell(router, pingServer);
  const before = received();
  shell(client, `bash -c 'echo >/dev/udp/${ADDRESS.server6}/9'; busybox ping6 -c 1 ${ADDRESS.router6}`);
  shell(router, pingServer);
  return received() !== before;
}

/** Puts the server behind a bridge of the router. */
function bridge(name: string): string {
  return `ip addr flush dev s0; ip link add ${name} type bridge; ip link set s0 master ${name} up
    ip addr add fd77:2::1/64 dev ${name} nodad; ip link set ${name} up`;
}

function start(t: ExecutionContext, namespace: Namespace, program: string, ...args: readonly string[]): void {
  const child = inNamespace(namespace, () => spawn(program, args, { stdio: "ignore" }));
  const closed = once(child, "close");
  t.teardown(async () => {
    child.kill("SIGKILL");
    await closed;
  });
}

function advertise(t: ExecutionContext, namespace: Namespace, link: string): void {
  const folder = temporaryDirectory(t);
  const timers = `MinRtrAdvInterval 3; MaxRtrAdvInterval 4; AdvDefaultLifetime ${LIFETIME_SECONDS};`;
  writeFileSync(join(folder, "radvd.conf"), `interface ${link} { AdvSendAdvert on; ${timers} };\n`, { mode: 0o600 });
  shell(namespace, "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding");
  start(t, namespace, RADVD, "--nodaemon", "-m", "stderr", "-C", join(folder, "radvd.conf"), "-p", join(folder, "pid"));
}

/** Returns the seconds for which the advertised default route of a link is still valid; 0 without one. */
function secondsLeft(host: Namespace, link: string): number {
  return Number(/expires (\d+)sec/.exec(shell(host, `ip -6 route show default dev ${link}`))?.[1] ?? 0);
}

/** Waits until an advertisement gives the link a default route, or prolongs it. */
async function advertised(host: Namespace, link: string): Promise<void> {
  const deadline = performance.now() + 2 * LIFETIME_SECONDS * 1000;
  for (let before = secondsLeft(host, link); performance.now() < deadline; await sleep(200)) {
    const now = secondsLeft(host, link);
    if (now > before) return;
    before = now;
  }
  throw new Error(`no advertisement was accepted on ${link}`);
}

kernelTest(
  "the kernel goes on accepting advertisements, also on a later link",
  { needs: ["nftables", "ipv6"] },
  async (t) => {
    const host = hostOf(t);
    const { router, server, aside } = host;
    shell(router, "echo 0 >/proc/sys/net/ipv6/conf/c0/accept_ra; echo 1 >/proc/sys/net/ipv6/conf/lo/forwarding");
    const before = shell(router, SETTINGS);
    advertise(t, server, "eth0");
    await advertised(router, "s0");
    host.follow(true);
    t.true(secondsLeft(router, "s0") > 0, "the route is not purged");
    t.is(shell(router, SETTINGS), before.replace("all/forwarding:0", "all/forwarding:1"));
    shell(router, `ip link add later up type veth peer name eth1 netns ${aside.name}`);
    shell(aside, "ip link set eth1 up");
    advertise(t, aside, "eth1");
    await Promise.all([advertised(router, "s0"), advertised(router, "later")]);
    shell(router, "ip link del later");
    host.leave();
    t.true(secondsLeft(router, "s0") > 0);
    t.is(shell(router, SETTINGS), before);
  },
);

kernelTest(
  "systemd-networkd keeps its advertised route, also when it starts later",
  { needs: ["nftables", "ipv6"] },
  async (t) => {
    const host = hostOf(t);
    const { router, server } = host;
    advertise(t, server, "eth0");
    shell(router, "echo 0 >/proc/sys/net/ipv6/conf/s0/accept_ra");
    host.follow(true);
    // With /sys read-only it does not wait for udev.
    const script = `mount -t sysfs -o ro sysfs /sys; mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /etc/systemd
    mkdir /etc/systemd/network; printf '[Match]\\nName=s0\\n' >/etc/systemd/network/s0.network
    exec /lib/systemd/systemd-networkd`;
    start(t, router, "unshare", "--mount", "sh", "-euc", script);
    await advertised(router, "s0");
    host.follow(false);
    host.follow(true);
    t.true(secondsLeft(router, "s0") > 0);
    await advertised(router, "s0");
    t.true(host.isForwarding());
  },
);

for (const name of ["nftables", "iptables-nft", "iptables-legacy"] as const) {
  kernelTest(
    `${name}: IPv6 is forwarded for tasks only, and only while they use it`,
    { needs: [name, "ipv6"] },
    (t) => {
      const host = hostOf(t, name);
      const rules = () =>
        shell(host.router, name === "nftables" ? "nft list ruleset" : `${name.replace("ip", "ip6")}-save`);
      host.follow(false);
      t.false(host.isForwarding());
      t.notRegex(rules(), /tswarm/i);
      host.follow(true);
      t.true(host.isForwarding());
      t.false(routes(host));
      shell(host.router, bridge("tswarm0"));
      t.true(routes(host));
      t.deepEqual(host.drift(), []);
      host.restart();
      host.follow(false);
      t.false(host.isForwarding(), "the next daemon remembers");
      t.notRegex(rules(), /tswarm/i);
      t.false(existsSync(join(host.stateDir, "forwarding6")));
    },
  );
}

kernelTest("an IPv6 router stays one", { needs: ["nftables", "ipv6"] }, (t) => {
  const host = hostOf(t);
  shell(host.router, "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding");
  host.follow(true);
  t.true(routes(host));
  host.leave();
  t.true(routes(host));
});

kernelTest(
  "forwarding and its limits stay for another bridge that has come to use IPv6",
  { needs: ["nftables", "ipv6"] },
  (t) => {
    const host = hostOf(t);
    host.follow(true);
    shell(host.router, "ip link add virbr0 up type bridge; ip addr add fd77:9::1/64 dev virbr0 nodad");
    host.follow(false);
    t.true(host.isForwarding());
    t.false(routes(host));
    shell(host.router, "ip addr flush dev virbr0 scope global");
    host.follow(false);
    t.false(host.isForwarding());
  },
);

for (const name of ["iptables-nft", "iptables-legacy"] as const) {
  kernelTest(
    `${name}: the IPv6 of tasks passes an engine's policy DROP`,
    { needs: ["nftables", name, "ipv6"] },
    (t) => {
      const host = hostOf(t);
      const ip6tables = name.replace("ip", "ip6");
      const chains = `${ip6tables} -N DOCKER; ${ip6tables} -N DOCKER-USER; ${ip6tables} -A FORWARD -j DOCKER-USER`;
      shell(host.router, `${chains}; ${ip6tables} -P FORWARD DROP; ${bridge("tswarm0")}`);
      const before = shell(host.router, `${ip6tables} -S`);
      host.follow(true);
      t.notThrows(() => shell(host.server, "busybox ping6 -c 1 fd77:1::2"));
      t.false(routes(host), "the way in");
      host.follow(false);
      t.is(shell(host.router, `${ip6tables} -S`), before);
    },
  );
}

test("a file of the host declares it a router for one family", (t) => {
  const root = temporaryDirectory(t);
  mkdirSync(join(root, "etc"));
  writeFileSync(join(root, "etc/sysctl.conf"), "net.ipv6.conf.all.forwarding = 1\n");
  t.deepEqual(
    [configuredForwarding(root, "ip6"), configuredForwarding(root)],
    [join(root, "etc/sysctl.conf"), undefined],
  );
});
