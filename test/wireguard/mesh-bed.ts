/** Hosts whose overlay networks go through WireGuard. It extends the overlay tests' fixtures with one more device per host. */
import type { NodeWanted } from "../../overlay/wanted.js";
import {
  type KeyPair,
  newKeyPair,
  reconcileTunnel,
  type TunnelWanted,
  tunnelNamespace,
} from "../../wireguard/index.js";
import { type BedOptions, HostBed, type TestHost } from "../overlay/host-bed.js";
import { type Cluster, type ClusterShape, sampleCluster } from "../overlay/sample-cluster.js";

export const PORT = 4788;
/** The MTU of an overlay network on Ethernet: 1500 bytes minus 60 for WireGuard and 50 for VXLAN. Over IPv6 each takes 20 more, and padding 12. */
export const OVERLAY_MTU = { 4: 1390, 6: 1338 } as const;
const TUNNEL_MTU = { 4: 1440, 6: 1408 } as const;

export class MeshBed {
  readonly bed: HostBed;
  readonly cluster: Cluster;
  readonly keys: KeyPair[];
  readonly #family: 4 | 6;

  constructor({ hosts, family = 4, ...shape }: BedOptions & ClusterShape) {
    this.#family = family;
    this.bed = new HostBed({ hosts, family });
    this.cluster = sampleCluster(this.bed.hosts, { mtu: OVERLAY_MTU[family], ...shape });
    this.keys = this.bed.hosts.map(() => newKeyPair());
  }

  get hosts(): readonly TestHost[] {
    return this.bed.hosts;
  }

  tunnel(index: number): TunnelWanted {
    return {
      keys: this.keys[index]!,
      localAddress: this.hosts[index]!.address,
      port: PORT,
      mtu: TUNNEL_MTU[this.#family],
      peers: this.hosts.flatMap(({ address }, other) =>
        other === index ? [] : [{ address, publicKey: this.keys[other]!.publicKey }],
      ),
    };
  }

  /** The host's networks without encryption. */
  plainOverlay(index: number): NodeWanted {
    const wanted = this.cluster.wanted[index]!;
    const tunnelSource = this.hosts[index]!.address;
    return { ...wanted, networks: wanted.networks.map((network) => ({ ...network, tunnelSource })) };
  }

  overlay(index: number): NodeWanted {
    const wanted = this.plainOverlay(index);
    const underlay = tunnelNamespace(this.hosts[index]!.nodeId);
    return { ...wanted, networks: wanted.networks.map((network) => ({ ...network, underlay })) };
  }

  /** Reconciles a host in the same order as the data plane. @returns the number of steps and the overlay's drift */
  reconcile(index: number): readonly [steps: number, drift: readonly unknown[]] {
    const host = this.hosts[index]!;
    const { nodeId } = host;
    const wanted = this.tunnel(index);
    const extended = host.run(() => reconcileTunnel({ nodeId, wanted, part: "extend" }));
    const { done, drift } = host.reconcile(this.overlay(index));
    const trimmed = host.run(() => reconcileTunnel({ nodeId, wanted, part: "trim" }));
    return [extended + done + trimmed, drift];
  }

  reconcileAll(): void {
    for (const index of this.hosts.keys()) this.reconcile(index);
  }
}
