/**
 * A host that is the internet, its name server, and a VPN provider with WireGuard and OpenVPN. It counts the packets that arrive for its addresses,
 * through a tunnel or beside it.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { keyPair } from "./tailnet.js";

/** The name server of the fabric's hosts. */
export const NAME_SERVER = "203.0.113.53";
/** Addresses in the internet, so that each client of a test has its own. */
export const TARGETS = ["203.0.113.1", "203.0.113.2", "203.0.113.3"] as const;
/** An address from which the provider's host calls published ports. */
export const VISITOR = "203.0.113.80";
export const WIREGUARD_PORT = 51_820;
const WIREGUARD_CLIENTS = 2;

export class Provider {
  readonly address: string;
  readonly #cluster: Cluster;
  readonly #host: string;

  private constructor(cluster: Cluster, host: string) {
    this.#cluster = cluster;
    this.#host = host;
    this.address = cluster.host(host).address;
  }

  /** The cluster's removal ends all programs. @param nodes the hosts that get their default route through it */
  static async start(cluster: Cluster, host: string, nodes: readonly string[]): Promise<Provider> {
    const provider = new Provider(cluster, host);
    const counted = [NAME_SERVER, ...TARGETS];
    provider.#shell([
      ...[...counted, VISITOR].map((address) => `ip address add ${address}/32 dev lo`),
      "nft 'add table ip seen; add chain ip seen in { type filter hook input priority 0; }'",
      ...counted.flatMap((address) => [
        `nft add rule ip seen in iifname eth0 ip daddr ${address} counter comment '"beside ${address}"'`,
        `nft add rule ip seen in iifname != eth0 ip daddr ${address} counter comment '"through ${address}"'`,
      ]),
    ]);
    for (const node of nodes) cluster.run(node, ["ip", "route", "add", "default", "via", provider.address]);
    const answers = [`--listen-address=${NAME_SERVER}`, "--bind-interfaces", `--address=/example.test/${TARGETS[0]}`];
    cluster.spawn(host, ["dnsmasq", "--keep-in-foreground", "--pid-file", "--conf-file=", "--no-resolv", ...answers]);
    provider.#startOpenVpn();
    await provider.#startWireGuard();
    return provider;
  }

  /** Returns the path of a client's file for wg-quick, which sends everything through the tunnel. @param client counted from 0 */
  wireguardFile(client: number): string {
    return join(this.#cluster.directory, `wg${client}.conf`);
  }

  /** The path of the file for OpenVPN's client, which sends everything through the tunnel. */
  get openVpnFile(): string {
    return join(this.#cluster.directory, "client.ovpn");
  }

  /** Returns the number of packets to an address that have come through a tunnel, or beside it. */
  packets(way: "through" | "beside", address: string): number {
    const rules = this.#cluster.run(this.#host, ["nft", "list", "table", "ip", "seen"]);
    return Number(new RegExp(`packets (\\d+) .*"${way} ${address}"`).exec(rules)![1]);
  }

  async #startWireGuard(): Promise<void> {
    const own = keyPair();
    const peers = Array.from({ length: WIREGUARD_CLIENTS }, (_, client) => {
      const { privateKey, publicKey } = keyPair();
      const address = `100.64.0.${client + 2}/32`;
      const lines = [
        "[Interface]",
        `PrivateKey=${privateKey}`,
        `Address=${address}`,
        "[Peer]",
        `PublicKey=${own.publicKey}`,
        "AllowedIPs=0.0.0.0/0",
        `Endpoint=${this.address}:${WIREGUARD_PORT}`,
      ];
      writeFileSync(this.wireguardFile(client), `${lines.join("\n")}\n`, { mode: 0o600 });
      return `[Peer]\nPublicKey=${publicKey}\nAllowedIPs=${address}\n`;
    });
    const file = join(this.#cluster.directory, "provider.conf");
    writeFileSync(file, `[Interface]\nPrivateKey=${own.privateKey}\nListenPort=${WIREGUARD_PORT}\n${peers.join("")}`);
    const script = "mount -t tmpfs tmpfs /run && WG_PROCESS_FOREGROUND=1 LOG_LEVEL=silent exec wireguard-go wg0";
    const { pid } = this.#cluster.spawn(this.#host, ["unshare", "--mount", "sh", "-c", script]);
    await this.#cluster.until("wireguard-go runs", () => existsSync(`/proc/${pid}/root/run/wireguard/wg0.sock`));
    this.#shell([
      `nsenter --target ${pid} --mount wg setconf wg0 /dev/stdin <${file}`,
      "ip address add 100.64.0.1/24 dev wg0",
      "ip link set wg0 up",
    ]);
  }

  #startOpenVpn(): void {
    const key = join(this.#cluster.directory, "openvpn.key");
    this.#shell([`openvpn --genkey secret ${key}`]);
    const common = ["dev tun", `secret ${key}`, "cipher AES-256-CBC", "verb 0"];
    const client = [`remote ${this.address}`, "ifconfig 100.65.0.2 100.65.0.1", "redirect-gateway def1"];
    writeFileSync(this.openVpnFile, `${[...common, ...client].join("\n")}\n`);
    const server = [...common, "ifconfig 100.65.0.1 100.65.0.2", "float"];
    this.#cluster.spawn(this.#host, ["openvpn", ...server.flatMap((line) => `--${line}`.split(" "))]);
  }

  #shell(commands: readonly string[]): void {
    this.#cluster.run(this.#host, ["sh", "-ec", commands.join("\n")]);
  }
}
