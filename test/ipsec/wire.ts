/**
 * Hosts with one encrypted network, connected by a wire that counts every frame, so that even a brief cleartext leak is
 * detected. Each host is a namespace, with the network's links as on a node.
 */
import { execFileSync } from "node:child_process";
import {
  BEET_OVERHEAD_BYTES,
  BLACKHOLE_INDEX,
  decryptedNamespace,
  ENCRYPTED_SOURCE_PORT,
  type IpsecKey,
  IpsecTunnels,
  type IpsecWanted,
  markFrames,
} from "../../ipsec/index.js";
import { ipToBytes } from "../../native-bindings/address-text.js";
import {
  AF_INET,
  bind,
  close,
  encodeSocketAddress,
  MSG_DONTWAIT,
  recv,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  sendto,
  socket,
} from "../../native-bindings/libc.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { createNamespace, inNamespace, type Namespace, openNamespace, removeNamespace } from "../../netns/namespace.js";
import { readSysctl, writeSysctl } from "../../netns/sysctl.js";
import { droppedReceived } from "../../overlay/cleartext-drop.js";
import { macFromAddress } from "../../overlay/mac-address.js";
import { networkNamespace, VXLAN_SENDER } from "../../overlay/names.js";
import { reconcile } from "../../overlay/reconcile.js";
import { removeAll } from "../../overlay/remove-all.js";
import type { OverlayNetwork } from "../../overlay/wanted.js";
import { testNamespace, testNodeId } from "../kernel/sandbox-name.js";

export const VNI = 4097;
export const VXLAN_PORT = 4789;
export const ECHO_PORT = 99;
const NETWORK_ID = "encrypted";
/** The Ethernet MTU minus the VXLAN and ESP overhead. ENCRYPTED_MTU also subtracts what the kernel reserves for BEET mode. */
const MTU = 1424;
const ENCRYPTED_MTU = MTU - BEET_OVERHEAD_BYTES;
const LATE_MS = 2000;

export interface WireCount {
  readonly encrypted: number;
  /** The number of the encrypted network's datagrams that were sent in cleartext. */
  readonly clear: number;
}

export class Wire {
  readonly hosts: readonly WiredHost[];
  readonly #namespace = createNamespace(testNamespace("wire"));
  readonly #counters: NftSocket | undefined;

  /** @param isCounted whether to count frames, which needs nf_tables */
  constructor(hostCount: number, isCounted = true) {
    const wire = this.#namespace.name;
    ip(wire, "link add lan type bridge", "link set lan up");
    filterNoFrames(this.#namespace);
    this.hosts = Array.from({ length: hostCount }, (_, index) => new WiredHost(wire, index + 1));
    for (const host of this.hosts) host.meet(this.hosts);
    if (!isCounted) return;
    const chains = this.hosts.map(
      ({ number }) => `chain port${number} { type filter hook ingress device "port${number}" priority 0
        ip protocol 50 counter comment "encrypted"
        udp dport ${VXLAN_PORT} @th,96,24 ${VNI} counter comment "clear"
      }`,
    );
    nft(wire, `table netdev wire { ${chains.join("\n")}\n }`);
    this.#counters = inNamespace(this.#namespace, () => NftSocket.open());
  }

  /** Counts what these hosts have sent. */
  count(hosts: readonly WiredHost[] = this.hosts): WireCount {
    const count = { encrypted: 0, clear: 0 };
    const chains = new Set(hosts.map(({ number }) => `port${number}`));
    for (const { chain, userdata, expressions } of this.#counters!.rules({ family: "netdev", table: "wire" })) {
      if (!chains.has(chain)) continue;
      const counter = expressions.find((expression) => expression.kind === "counter");
      count[decodeComment(userdata) as keyof WireCount] += Number(counter!.packets);
    }
    return count;
  }

  /** Each host sends a datagram to each other one. @returns how many arrived */
  exchange(hosts: readonly WiredHost[] = this.hosts): number {
    for (const from of hosts) for (const to of hosts) if (to !== from) from.send(to);
    return receiveAll(hosts);
  }

  /** Like `exchange`, but waits for all datagrams to arrive, because some kernels decrypt asynchronously. */
  exchangeAll(hosts: readonly WiredHost[] = this.hosts): number {
    receiveAll(hosts);
    const all = hosts.length * (hosts.length - 1);
    const latestMs = performance.now() + LATE_MS;
    let arrived = this.exchange(hosts);
    while (arrived < all && performance.now() < latestMs) arrived += receiveAll(hosts);
    return arrived;
  }

  remove(): void {
    for (const host of this.hosts) host.remove();
    this.#counters?.close();
    this.#namespace.close();
    removeNamespace(this.#namespace.name);
  }
}

function receiveAll(hosts: readonly WiredHost[]): number {
  return hosts.reduce((sum, host) => sum + host.receive(), 0);
}

export class WiredHost {
  readonly address: string;
  readonly innerAddress: string;
  readonly nodeId = testNodeId();
  readonly host = createNamespace(testNamespace("host"));
  tunnels = new IpsecTunnels(this.nodeId);
  #network: Namespace | undefined;
  #socket = -1;
  #others: readonly WiredHost[] = [];
  #isEncrypted = false;

  constructor(
    wire: string,
    readonly number: number,
  ) {
    this.address = `192.0.2.${number}`;
    this.innerAddress = `10.1.0.${number}`;
    ip(
      this.host.name,
      `link add eth0 type veth peer name port${number} netns ${wire}`,
      `address add ${this.address}/24 dev eth0`,
      "link set eth0 up",
    );
    ip(wire, `link set port${number} master lan up`);
  }

  /** The namespace of the network, whose bridge has an address in it. */
  get network(): Namespace {
    return this.#network!;
  }

  /** Creates the network, at first without encryption. */
  meet(others: readonly WiredHost[]): void {
    this.#others = others.filter((other) => other !== this);
    this.#reconcile();
    this.#network = openNamespace(networkNamespace(this.nodeId, NETWORK_ID));
    this.#socket = openUdp(this.network, this.innerAddress, ECHO_PORT);
  }

  #reconcile(): void {
    const remotes = this.#others.map(({ innerAddress, address }) => ({
      address: innerAddress,
      mac: macFromAddress(innerAddress),
      tunnelAddress: address,
    }));
    const network: OverlayNetwork = {
      id: NETWORK_ID,
      vni: VNI,
      gatewayPrefix: `${this.innerAddress}/24`,
      mtu: this.#isEncrypted ? ENCRYPTED_MTU : MTU,
      vxlanPort: VXLAN_PORT,
      tunnelSource: this.address,
      tunnelSourcePort: ENCRYPTED_SOURCE_PORT,
      remotes,
      ...(this.#isEncrypted && {
        underlay: decryptedNamespace(this.nodeId),
        sender: { lowerIndex: BLACKHOLE_INDEX },
      }),
    };
    const gatewayBridge = { name: "gateway0", addressPrefix: "172.31.0.1/24", mtu: 1500 };
    const wanted = { gatewayBridge, networks: [network], sandboxes: [] };
    const { failures } = inNamespace(this.host, () => reconcile({ nodeId: this.nodeId, wanted }));
    if (failures.length > 0) throw new Error(failures.map(({ text }) => text).join("\n"));
  }

  /** Applies the wanted state in the data plane's order, but in one call. @returns the operations that the kernel refused */
  apply(wanted: IpsecWanted): readonly string[] {
    const refused = inNamespace(this.host, () => this.tunnels.extend(wanted));
    this.#isEncrypted = true;
    this.#reconcile();
    inNamespace(this.network, () => markFrames(VXLAN_SENDER, this.tunnels.marks));
    return [...refused, ...inNamespace(this.host, () => this.tunnels.trim(wanted))];
  }

  /** How many clear datagrams of the network have arrived and were dropped. */
  droppedReceived(): bigint | undefined {
    return inNamespace(this.network, () => droppedReceived(VXLAN_SENDER));
  }

  /** Simulates an agent restart by discarding the in-memory tunnel state. */
  restart(): void {
    this.tunnels = new IpsecTunnels(this.nodeId);
  }

  send({ innerAddress }: WiredHost, text = "a secret"): void {
    const to = encodeSocketAddress(ipToBytes(innerAddress), ECHO_PORT);
    sendto(this.#socket, Buffer.from(text), text.length, MSG_DONTWAIT, to);
  }

  /** Returns how many datagrams have arrived. @throws Error when one of them was sent in the clear by a stranger */
  receive(): number {
    const buffer = Buffer.alloc(64);
    let count = 0;
    for (;;) {
      const bytes = recv(this.#socket, buffer, MSG_DONTWAIT);
      if (bytes === undefined) return count;
      if (buffer.toString("latin1", 0, 6) === "forged") throw new Error("a forged datagram has arrived");
      count++;
    }
  }

  remove(): void {
    if (this.#socket >= 0) close(this.#socket);
    this.#network?.close();
    inNamespace(this.host, () => {
      removeAll(this.nodeId, "gateway0");
      this.tunnels.clear();
    });
    this.host.close();
    removeNamespace(this.host.name);
  }
}

/** Makes bridged frames bypass the packet filter, as they do in the namespaces of a node's networks. */
function filterNoFrames(namespace: Namespace): void {
  const settings = ["iptables", "ip6tables", "arptables"].map((kind) => `net/bridge/bridge-nf-call-${kind}`);
  for (const path of settings) if (readSysctl(namespace, path) !== undefined) writeSysctl(namespace, path, 0);
}

export function openUdp(namespace: Namespace, address: string, port: number): number {
  return inNamespace(namespace, () => {
    const fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bind(fd, encodeSocketAddress(ipToBytes(address), port));
    return fd;
  });
}

export function ip(namespace: string, ...commands: readonly string[]): string {
  return execFileSync("ip", ["-n", namespace, "-batch", "-"], { encoding: "utf8", input: commands.join("\n") });
}

export function nft(namespace: string, input: string): string {
  return execFileSync("ip", ["netns", "exec", namespace, "nft", "-f", "-"], { encoding: "utf8", input });
}

export function keyOf(tag: number): IpsecKey {
  return { tag, key: Buffer.alloc(16, tag) };
}

/** Builds the wanted state of a host that sends with the key `tag` and also accepts the previous and the next key. */
export function wantedOf(host: WiredHost, hosts: readonly WiredHost[], tag: number): IpsecWanted {
  const receiveKeys = [tag - 1, tag, tag + 1].map(keyOf);
  return {
    localAddress: host.address,
    vxlanPort: VXLAN_PORT,
    vnis: [VNI],
    peers: hosts.filter((one) => one !== host).map(({ address }) => ({ address, sendKey: keyOf(tag), receiveKeys })),
  };
}
