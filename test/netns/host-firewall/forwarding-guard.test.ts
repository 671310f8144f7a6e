/** Tests on the real kernel that a host routes the packets of others only if somebody else has turned forwarding on. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ForwardingGuard, GUARD_NAMES } from "../../../netns/host-firewall/forwarding-guard.js";
import { configuredForwarding, isForwarding } from "../../../netns/host-firewall/forwarding-setting.js";
import { checkTrafficPaths } from "../../../netns/host-firewall/traffic-paths.js";
import { inNamespace } from "../../../netns/namespace.js";
import { anotherPacketFilter, type PacketFilterName } from "../../../netns/packet-filter/choose.js";
import { checkRouting } from "../../../src/cli/doctor/firewall.js";
import { findingJson } from "../../../src/cli/doctor/json.js";
import { BUILD } from "../../../src/host/installation.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { ADDRESS, makeNetwork, type Network, shell } from "../packet-filter/network.js";

const OFF = "echo 0 >/proc/sys/net/ipv4/ip_forward";

function folderWith(t: ExecutionContext, files: Readonly<Record<string, string>> = {}): string {
  const root = temporaryDirectory(t);
  write(root, files);
  return root;
}

function write(root: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
}

/** The router namespace as a host. Each call has a new guard, like that of a restarted daemon. */
function hostOf(t: ExecutionContext, { router, client, server }: Network, name: PacketFilterName = "nftables") {
  const root = folderWith(t);
  const recordFile = join(root, "forwarding");
  const guarded = <Result>(work: (guard: ForwardingGuard) => Result): Result =>
    inNamespace(router, () =>
      work(
        new ForwardingGuard({ bridge: "tswarm0", filter: anotherPacketFilter(name, GUARD_NAMES), recordFile, root }),
      ),
    );
  const received = () =>
    inNamespace(server, () => /^Udp: \d+ (\d+)/m.exec(readFileSync("/proc/thread-self/net/snmp", "utf8"))![1]);
  return {
    root,
    recordFile,
    guarded,
    start: () =>
      guarded((guard) => {
        guard.turnOn();
        guard.apply();
      }),
    doctor: () => inNamespace(router, () => findingJson(checkRouting(root))),
    /** Whether a datagram of the client reaches the server. The answer to the ping shows that the router has dealt with it. */
    routes: () => {
      const before = received();
      shell(client, `bash -c 'echo >/dev/udp/${ADDRESS.server}/9'; busybox ping -c 1 ${ADDRESS.router}`);
      shell(router, `busybox ping -c 1 ${ADDRESS.server}`);
      return received() !== before;
    },
  };
}

/** Puts the server behind a bridge of the router. */
function bridge(name: string): string {
  return `ip addr flush dev s0; ip link add ${name} type bridge; ip link set s0 master ${name} up
    ip addr add ${ADDRESS.routerServerSide}/24 dev ${name}; ip link set ${name} up`;
}

for (const name of ["nftables", "iptables-nft", "iptables-legacy"] as const) {
  kernelTest(`${name}: forwarding that tswarm turns on serves guests only`, { needs: [name] }, (t) => {
    using network = makeNetwork();
    const host = hostOf(t, network, name);
    shell(network.router, OFF);
    host.start();
    t.true(inNamespace(network.router, isForwarding));
    t.false(host.routes());
    t.like(host.doctor(), { state: "pass" });

    inNamespace(network.router, () => anotherPacketFilter(name, GUARD_NAMES).clear());
    t.true(host.routes());
    t.true(host.guarded((guard) => guard.observe()).some(({ state }) => state === "missing"));
    host.start();
    t.false(host.routes(), "the next daemon remembers");
    t.true(host.guarded((guard) => guard.observe()).every(({ state }) => state === "present"));

    shell(network.router, bridge("br-0123456789ab"));
    t.true(host.routes(), "a new network of the engine passes at once");
    shell(network.router, `ip route add default via ${ADDRESS.server}`);
    host.start();
    t.false(host.routes(), "a bridge that leads out is no guest's, whatever its name");

    host.guarded((guard) => guard.clear());
    t.false(inNamespace(network.router, isForwarding));
    t.false(existsSync(host.recordFile));
    t.deepEqual(
      inNamespace(network.router, () => anotherPacketFilter(name, GUARD_NAMES).observe([])),
      [],
    );
  });
}

kernelTest("a router stays one, and doctor tells how to end that or to declare it", { needs: ["nftables"] }, (t) => {
  using network = makeNetwork();
  const host = hostOf(t, network);
  writeFileSync(host.recordFile, "of an earlier boot\n");
  host.start();
  t.true(host.routes());
  host.guarded((guard) => guard.clear());
  t.true(host.routes());
  const { state, reason, remedy } = host.doctor();
  t.is(state, "warn");
  t.regex(reason, /forwards packets from interface c0 to s0/);

  shell(network.router, /sysctl -w [\w.]+=0/.exec(remedy)![0]);
  host.start();
  t.false(host.routes());
  write(host.root, { "etc/sysctl.d/90-router.conf": "net.ipv4.ip_forward=1\n" });
  host.start();
  t.true(host.routes());
  t.like(host.doctor(), { state: "pass" });
  host.guarded((guard) => guard.clear());
  t.true(host.routes());
});

for (const iptables of ["iptables-nft", "iptables-legacy"] as const) {
  kernelTest(
    `${iptables}: an engine that starts later gets the policy DROP`,
    { needs: ["nftables", iptables] },
    (t) => {
      using network = makeNetwork();
      const host = hostOf(t, network);
      shell(network.router, OFF);
      host.start();
      shell(network.router, `${iptables} -N DOCKER; ${iptables} -N DOCKER-USER; ${iptables} -A FORWARD -j DOCKER-USER`);
      host.start();
      t.regex(shell(network.router, `${iptables} -S FORWARD`), /^-P FORWARD DROP\n-A FORWARD -j DOCKER-USER\n$/);
      t.false(host.routes());
      shell(network.router, `${iptables} -A DOCKER-USER -i c0 -j ACCEPT`);
      t.true(host.routes(), "the rules of a VPN apply as if the engine had started first");
      host.guarded((guard) => guard.clear());
      t.true(host.routes(), "the engine keeps its forwarding");
    },
  );
}

kernelTest(
  "Docker's nftables backend and the manual's table let tasks and containers pass",
  { needs: ["nftables"] },
  (t) => {
    using network = makeNetwork();
    const host = hostOf(t, network);
    const manual = readFileSync(`${BUILD}/../docs/firewalls.md`, "utf8");
    shell(
      network.router,
      `${OFF}; ${bridge("docker0")}; nft -f - <<'END'
table ip docker-bridges {
  chain in-docker0 { ct state established,related accept; udp dport 9 accept; counter drop; }
  map in-jumps { type ifname : verdict; elements = { "docker0" : jump in-docker0 }; }
  chain filter-FORWARD { type filter hook forward priority filter; oifname vmap @in-jumps; }
}
${/^table ip site \{.*?^\}/ms.exec(manual)![0]}
END`,
    );
    host.start();
    t.true(host.routes());
    const paths = inNamespace(network.router, () => checkTrafficPaths({ bridge: "tswarm0", vxlanPort: 4789 }));
    t.deepEqual(
      paths.flatMap(({ obstacles }) => obstacles),
      [],
    );
    host.guarded((guard) => guard.clear());
    t.true(host.routes(), "the engine keeps its forwarding");
  },
);

const CONFIGURATIONS: readonly (readonly [files: Record<string, string>, found: string | undefined])[] = [
  [{}, undefined],
  [{ "etc/sysctl.conf": "#net.ipv4.ip_forward=1\n; net.ipv4.ip_forward=1\n" }, undefined],
  [{ "etc/sysctl.conf": "vm.swappiness=1\n net.ipv4.ip_forward = 1\r\n" }, "etc/sysctl.conf"],
  [{ "usr/lib/sysctl.d/a.conf": "-net/ipv4/conf/all/forwarding=1" }, "usr/lib/sysctl.d/a.conf"],
  [{ "usr/lib/sysctl.d/a.conf": "net.ipv4.ip_forward=1", "etc/sysctl.d/a.conf": "" }, undefined],
  [{ "usr/lib/sysctl.d/b.conf": "net.ipv4.ip_forward=0", "etc/sysctl.d/a.conf": "net.ipv4.ip_forward=1" }, undefined],
  [{ "etc/sysctl.d/a.conf.old": "net.ipv4.ip_forward=1", "etc/sysctl.d/b.conf/c": "" }, undefined],
  [{ "etc/sysctl.d/a.conf": "net.ipv4.ip_forward_use_pmtu=1" }, undefined],
];

test("the last setting of the host's sysctl files decides whether it is a router", (t) => {
  for (const [files, found] of CONFIGURATIONS) {
    const root = folderWith(t, files);
    t.is(configuredForwarding(root), found && join(root, found), JSON.stringify(files));
  }
});
