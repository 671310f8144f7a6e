/** Tests which address carries the overlays of a manager behind NAT, as in many clouds, and of one without IPv4. */
import { execFileSync } from "node:child_process";
import { type ServiceError, status } from "@grpc/grpc-js";
import test from "ava";
import { inNamespace, openNamespace } from "../../../netns/namespace.js";
import { HostFabric } from "../../../scripts/fabric/host-fabric.js";
import { addressesToInit } from "../../../src/daemon/addresses/choose.js";
import { hostInterfaces } from "../../../src/daemon/addresses/interfaces.js";
import { type DaemonHost, DaemonHosts } from "../daemon-host.js";

const asRoot = process.getuid?.() === 0 ? test.serial : test.serial.skip;

asRoot(
  "of several links that one carries the overlays by which the host leaves, or the one that is said",
  async (t) => {
    t.timeout(120_000);
    const { hosts } = new DaemonHosts(t, `g${process.pid % 10000}`, 1);
    const [one] = hosts as [DaemonHost];
    const ip = (...args: string[]) => execFileSync("ip", ["-n", one.host.namespace, ...args]);
    ip("link", "add", "wan0", "type", "veth", "peer", "name", "far0");
    ip("address", "add", "198.51.100.2/24", "dev", "wan0");
    for (const link of ["wan0", "far0"]) ip("link", "set", link, "up");
    await one.start();
    const refused = await t.throwsAsync<Error & ServiceError>(one.node.init({ advertiseAddr: "203.0.113.9" }));
    t.is(refused?.code, status.INVALID_ARGUMENT);
    t.regex(
      refused?.details ?? "",
      /for the data path .*198\.51\.100\.2 on wan0.* - specify one with --data-path-addr$/,
    );
    ip("route", "add", "default", "via", "198.51.100.1");
    t.like(await one.node.init({ advertiseAddr: "203.0.113.9" }), { managerAddr: "203.0.113.9:2377" });
    t.regex(one.log, /overlay traffic via 198\.51\.100\.2 \(wan0\)/);
  },
);

asRoot(
  "neither Docker's bridge nor an IPv4 address without a route keeps a host from its advertised IPv6 address",
  async (t) => {
    t.timeout(120_000);
    const { hosts } = new DaemonHosts(t, `s${process.pid % 10000}`, 1);
    const [one] = hosts as [DaemonHost];
    const commands = `address flush dev eth0
    address add 2001:db8::1/64 dev eth0 nodad
    address add 2001:db8::2/64 dev eth0 nodad
    address add 100.65.0.7/32 dev eth0
    link add docker0 up type bridge
    address add 172.17.0.1/16 dev docker0`;
    execFileSync("ip", ["-n", one.host.namespace, "-batch", "-"], { input: commands });
    await one.start();
    t.like(await one.node.init({ advertiseAddr: "2001:db8::1" }), { managerAddr: "[2001:db8::1]:2377" });
    t.regex(one.log, /overlay traffic via 2001:db8::1 \(eth0\)/);
  },
);

asRoot("an address in 100.64.0.0/10 is chosen only with a route to other hosts, or on a VPN", (t) => {
  const fabric = HostFabric.create({ tag: `p${process.pid % 10000}`, hosts: ["a"] });
  t.teardown(() => fabric.remove());
  const { namespace } = fabric.host("a");
  using opened = openNamespace(namespace);
  const advertisedAfter = (commands: string, advertise = "") => {
    execFileSync("ip", ["-n", namespace, "-batch", "-"], { input: commands });
    return addressesToInit({ advertise }, inNamespace(opened, hostInterfaces)).advertise;
  };
  const delivered = `address flush dev eth0
    address add 2001:db8::1/64 dev eth0 nodad
    address add 100.65.0.7/32 dev eth0
    route add 172.31.1.1 dev eth0
    route add 192.0.2.53 via 172.31.1.1`;
  t.is(advertisedAfter(delivered), "[2001:db8::1]:2377");
  t.is(advertisedAfter("", "eth0"), "[2001:db8::1]:2377");
  t.is(advertisedAfter("", "100.65.0.7"), "100.65.0.7:2377");
  t.is(advertisedAfter("route add default via 172.31.1.1 table 7"), "100.65.0.7:2377");
  const vpn = "tuntap add tailscale0 mode tun\naddress add 100.64.0.1/32 dev tailscale0";
  t.is(advertisedAfter(vpn, "tailscale0"), "100.64.0.1:2377");
});
