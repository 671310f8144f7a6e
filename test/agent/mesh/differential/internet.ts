/**
 * Connects a host to clients through a router, by two uplinks. As with two providers, the first drops the addresses of
 * the second, so the host routes by source.
 */
import { execFileSync } from "node:child_process";

export type Family = 4 | 6;

export interface Path {
  readonly clientMtu: number;
  readonly uplinkMtu: number;
  readonly dropsIcmp: boolean;
}

export const HOST_ADDRESSES = {
  first: { 4: "198.51.100.2", 6: "2001:db8:1::2" },
  second: { 4: "198.51.100.3", 6: "2001:db8:1::3" },
  "second uplink": { 4: "203.0.113.2", 6: "2001:db8:2::2" },
} as const;

const NETWORKS = {
  4: { up1: "198.51.100.", up2: "203.0.113.", far: "198.18.0.", length: 24, clients: "198.18.0.0/16", flags: "" },
  6: {
    up1: "2001:db8:1::",
    up2: "2001:db8:2::",
    far: "2001:db8:f::",
    length: 64,
    clients: "2001:db8:f::/48",
    flags: "nodad",
  },
} as const;
const NO_ICMP_ERRORS = `table inet errors { chain out { type filter hook postrouting priority 0;
  icmp type destination-unreachable drop; icmpv6 type { destination-unreachable, packet-too-big } drop; }; }`;

/** Runs commands of ip(8) in a namespace. */
export function ip(namespace: string, family: Family, ...commands: readonly string[]): void {
  execFileSync("ip", ["-n", namespace, `-${family}`, "-batch", "-"], { input: commands.join("\n") });
}

export function nft(namespace: string, script: string): string {
  return execFileSync("nsenter", [`--net=/run/netns/${namespace}`, "nft", script], { encoding: "utf8" });
}

export class Internet implements Disposable {
  /** The namespace of the clients. */
  readonly far: string;
  readonly #router: string;
  readonly #host: string;
  #clients = 0;

  constructor(host: string) {
    const [router, far] = [`${host}-router`, `${host}-far`];
    [this.#host, this.#router, this.far] = [host, router, far];
    for (const name of [router, far]) execFileSync("ip", ["netns", "add", name]);
    const settings = ["ipv4.ip_forward=1", "ipv6.conf.all.forwarding=1"];
    for (const name of [host, router, far]) {
      const all = ["ipv6.conf.default.accept_dad=0", ...(name === router ? settings : [])];
      execFileSync("ip", ["netns", "exec", name, "sysctl", ...all.map((one) => `net.${one}`)]);
    }
    // The kernel is slow to notice the carrier of a pair whose ends have the same index.
    for (const [index, [link, peer]] of Object.entries({ up1: host, up2: host, far }).entries()) {
      ip(router, 4, `link add name ${link} index ${900 + index} up type veth peer name ${link} netns ${peer}`);
      ip(peer, 4, `link set dev ${link} up`);
    }
    for (const family of [4, 6] as const) {
      const { length, clients, flags, ...networks } = NETWORKS[family];
      const add = (link: keyof typeof networks, last: number): string =>
        `address add ${networks[link]}${last}/${length} dev ${link} ${flags}`;
      const second = `from ${networks.up2}0/${length}`;
      ip(router, family, add("up1", 1), add("up2", 1), add("far", 1), `rule add ${second} iif up1 blackhole`);
      // As neighbours, the clients would fill a table that all namespaces share.
      ip(router, family, `route add ${clients} via ${networks.far}2`);
      ip(far, family, add("far", 2), `route add default via ${networks.far}1`);
      ip(host, family, add("up1", 2), add("up1", 3), add("up2", 2), `route add default via ${networks.up1}1`);
      ip(host, family, `route add default via ${networks.up2}1 table 200`, `rule add ${second} table 200`);
    }
  }

  shape({ clientMtu, uplinkMtu, dropsIcmp }: Path): void {
    const uplinks = ["up1", "up2"].map((link) => `link set dev ${link} mtu ${uplinkMtu}`);
    const client = `link set dev far mtu ${clientMtu}`;
    ip(this.#host, 4, ...uplinks);
    ip(this.#router, 4, client, ...uplinks);
    ip(this.far, 4, client);
    nft(this.#router, `flush ruleset; ${dropsIcmp ? NO_ICMP_ERRORS : ""}`);
  }

  /** Returns the address of a client of whose path nobody has learned anything. */
  newClient(family: Family): string {
    const [high, low] = [1 + Math.floor(this.#clients / 250), 1 + (this.#clients++ % 250)];
    const address = family === 4 ? `198.18.${high}.${low}` : `2001:db8:f:${this.#clients.toString(16)}::2`;
    const { flags, far } = NETWORKS[family];
    const route = `default via ${far}1`;
    ip(this.far, family, `address add ${address} dev far ${flags}`, `route del ${route}`, `route add ${route}`);
    return address;
  }

  [Symbol.dispose](): void {
    for (const name of [this.#router, this.far]) execFileSync("ip", ["netns", "del", name]);
  }
}
