/**
 * Puts hosts of a fabric behind a router with 1:1 NAT, as clouds do. Each keeps its address of the fabric as its public
 * one, which only the router has. The router sends nothing back inside, so a site does not reach its own public addresses.
 */
import { execFileSync } from "node:child_process";
import { type FabricHost, inNamespaceCommand, type Undo } from "./host-fabric.js";

/** The `subnet` of a fabric whose addresses count as public. */
export const PUBLIC_SUBNET = "203.0.113";
/** All sites have this private network, as the default networks of clouds do. */
const PRIVATE_SUBNET = "192.168.7";

/** Returns the private address of a site's first, second or further host. */
export function privateAddress(index: number): string {
  return `${PRIVATE_SUBNET}.${index + 2}`;
}

/** @param hosts they share the private network @returns a function that removes the router */
export function natSite(...hosts: readonly FabricHost[]): Undo {
  const router = `${hosts[0]!.namespace}-nat`;
  const run = (namespace: string, command: readonly string[], lines: readonly string[] = []) => {
    const [program, ...args] = inNamespaceCommand(namespace, command);
    execFileSync(program!, args, { input: lines.join("\n") });
  };
  const ip = (namespace: string, ...lines: string[]) => run(namespace, ["ip", "-batch", "-"], lines);
  execFileSync("ip", ["netns", "add", router]);
  for (const [at, { namespace }] of hosts.entries())
    ip(namespace, at === 0 ? `link set eth0 netns ${router}` : "link del eth0");
  ip(router, "link set eth0 up", "link add lan up type bridge", `address add ${PRIVATE_SUBNET}.1/24 dev lan`);
  for (const [at, { namespace, address }] of hosts.entries()) {
    ip(
      router,
      `address add ${address}/24 dev eth0`,
      `link add h${at} up master lan type veth peer name eth0 netns ${namespace}`,
    );
    ip(
      namespace,
      `address add ${privateAddress(at)}/24 dev eth0`,
      "link set eth0 up",
      `route add default via ${PRIVATE_SUBNET}.1`,
    );
    // A real card completes the checksums. A veth leaves them open, and NAT then spoils that of a tunnel's packet.
    run(namespace, ["ethtool", "--offload", "eth0", "tx", "off"]);
  }
  const inward = hosts.map(({ address }, at) => `iifname eth0 ip daddr ${address} dnat to ${privateAddress(at)};`);
  const outward = hosts.map(({ address }, at) => `oifname eth0 ip saddr ${privateAddress(at)} snat to ${address};`);
  const rules = `table ip nat {
    chain inward { type nat hook prerouting priority -100; ${inward.join(" ")} }
    chain outward { type nat hook postrouting priority 100; ${outward.join(" ")} }
  }`;
  run(router, ["nft", rules]);
  run(router, ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"]);
  return () => void execFileSync("ip", ["netns", "del", router]);
}
