/**
 * Connects hosts as Tailscale does on Linux, with wireguard-go: a TUN interface with a /32 address and an MTU of 1280, routes in table 52, and its rules
 * and chains. All packets pass a relay that delays them.
 */
import type { ChildProcess } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { BUILD } from "../../../src/host/installation.js";

export const LINK = "tailscale0";
export const PROGRAMS = join(BUILD, "../test/cluster/vpn");
const PORT = 41_641;
const FIRST_RELAY_PORT = 50_000;
const ROUND_TRIP_MS = 100;

export const RULES = [
  "pref 5210 fwmark 0x80000/0xff0000 lookup main",
  "pref 5230 fwmark 0x80000/0xff0000 lookup default",
  "pref 5250 fwmark 0x80000/0xff0000 unreachable",
  "pref 5270 lookup 52",
];

const chains = (address: string): readonly string[] => [
  ...["-N ts-input", "-N ts-forward", "-t nat -N ts-postrouting"],
  ...["-I INPUT -j ts-input", "-I FORWARD -j ts-forward", "-t nat -I POSTROUTING -j ts-postrouting"],
  `-A ts-input -s ${address} -i lo -j ACCEPT`,
  `-A ts-input -s 100.64.0.0/10 ! -i ${LINK} -j DROP`,
  `-A ts-input -i ${LINK} -j ACCEPT`,
  `-A ts-forward -i ${LINK} -j MARK --set-xmark 0x40000/0xff0000`,
  "-A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT",
  `-A ts-forward -s 100.64.0.0/10 -o ${LINK} -j DROP`,
  `-A ts-forward -o ${LINK} -j ACCEPT`,
  "-t nat -A ts-postrouting -m mark --mark 0x40000/0xff0000 -j MASQUERADE",
];

export class Tailnet {
  readonly #cluster: Cluster;
  readonly #hosts: readonly string[];
  readonly #programs = new Map<string, ChildProcess>();

  /** Prepares the hosts, which have no interface until {@link up}. The cluster's removal ends all programs. @param router the host of the relay */
  constructor(cluster: Cluster, hosts: readonly string[], router: string) {
    this.#cluster = cluster;
    this.#hosts = hosts;
    const relay = cluster.host(router).address;
    const keys = hosts.map(keyPair);
    const settings = [ROUND_TRIP_MS / 2, FIRST_RELAY_PORT, PORT, ...hosts.map((host) => cluster.host(host).address)];
    cluster.spawn(router, [process.execPath, join(PROGRAMS, "relay.mjs"), ...settings.map(String)]);
    for (const [at, host] of hosts.entries()) {
      const peers = hosts.map(
        (peer, other) =>
          `[Peer]\nPublicKey=${keys[other]!.publicKey}\nAllowedIPs=${this.address(peer)}\nEndpoint=${relay}:${FIRST_RELAY_PORT + other}\nPersistentKeepalive=25`,
      );
      const own = `[Interface]\nPrivateKey=${keys[at]!.privateKey}\nListenPort=${PORT}\nFwMark=0x80000`;
      writeFileSync(this.#file(host), `${[own, ...peers.toSpliced(at, 1)].join("\n")}\n`, { mode: 0o600 });
      // As on a real host, the default route takes the addresses of the mesh while it is down. The router forwards nothing.
      this.#shell(host, [
        `ip route add default via ${relay}`,
        ...RULES.map((rule) => `ip rule add ${rule}`),
        ...chains(this.address(host)).map((rule) => `iptables --wait ${rule}`),
      ]);
    }
  }

  address(host: string): string {
    return `100.64.0.${this.#hosts.indexOf(host) + 1}`;
  }

  /** Creates the interface, each time with a new index. */
  async up(host: string): Promise<void> {
    // The socket of wireguard-go is named after the interface, so each needs a /run of its own.
    const script = `mount -t tmpfs tmpfs /run && WG_PROCESS_FOREGROUND=1 LOG_LEVEL=silent exec wireguard-go ${LINK}`;
    const program = this.#cluster.spawn(host, ["unshare", "--mount", "sh", "-c", script]);
    this.#programs.set(host, program);
    await this.#cluster.until(`wireguard-go runs on ${host}`, () =>
      existsSync(`/proc/${program.pid}/root/run/wireguard/${LINK}.sock`),
    );
    const peers = this.#hosts.filter((peer) => peer !== host);
    this.#shell(host, [
      `nsenter --target ${program.pid} --mount wg setconf ${LINK} /dev/stdin <${this.#file(host)}`,
      `ip link set ${LINK} mtu 1280 up`,
      `ip address add ${this.address(host)}/32 dev ${LINK}`,
      ...peers.map((peer) => `ip route add ${this.address(peer)} dev ${LINK} table 52`),
    ]);
  }

  /** Removes the interface, with its address and routes. */
  async down(host: string): Promise<void> {
    const program = this.#programs.get(host)!;
    program.kill("SIGKILL");
    await once(program, "exit");
  }

  /** Does what `tailscale set --snat-subnet-routes=false` does. */
  stopMasquerading(host: string): void {
    this.#shell(host, ["iptables --wait -t nat -F ts-postrouting"]);
  }

  #file(host: string): string {
    return join(this.#cluster.directory, `${host}.wireguard`);
  }

  #shell(host: string, commands: readonly string[]): void {
    this.#cluster.run(host, ["sh", "-ec", commands.join("\n")]);
  }
}

export function keyPair(): { readonly privateKey: string; readonly publicKey: string } {
  const { d, x } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  const encode = (key = "") => Buffer.from(key, "base64url").toString("base64");
  return { privateKey: encode(d), publicKey: encode(x) };
}
