/**
 * Words the fault of a tunnel that carries ICMP and loses TCP. VMware's vmxnet3 computes a wrong checksum for what is
 * inside of VXLAN, and NSX takes UDP port 4789 for itself. Echo requests and a kernel's resets get their checksums in
 * software, so the node to repair is the one whose SYN is lost. The module is pure.
 */
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";

export const LOST_TCP = "TCP is lost in the tunnel, but ICMP passes";

/** What may be typed into a shell as it is. A node has chosen the text. */
export const LINK_NAME = /^\w[\w.-]{0,14}$/;
const OTHER_PORT = 7789;

export interface LostTcp {
  /** The name of the node whose SYN is lost. */
  readonly node: string;
  /** Its interface that carries the tunnels, if it has found that. */
  readonly linkName?: string | undefined;
  readonly dataPathPort: number;
  readonly isEncrypted: boolean;
}

/** @returns undefined unless the name is an interface's */
export function checksumOffloadCommand(linkName: string | undefined): string | undefined {
  return LINK_NAME.test(linkName ?? "") ? `ethtool -K ${linkName} tx-checksum-ip-generic off` : undefined;
}

/** Says what to do, in one line. It is wrong for a tunnel that loses ICMP too. */
export function lostTcpRemedy({ node, linkName, dataPathPort, isEncrypted }: LostTcp): string {
  // The kernel computes checksums before it encrypts, and nothing between the hosts can tell TCP from ICMP.
  if (isEncrypted) return `look for a packet filter that drops TCP in the network namespaces of ${node} or of its peer`;
  const command =
    checksumOffloadCommand(linkName) ??
    "ethtool -K INTERFACE tx-checksum-ip-generic off for the interface of its data path address";
  const offload = `on ${node}, run ${command}, and repeat that at every boot`;
  if (dataPathPort !== DEFAULT_DATA_PATH_PORT) return offload;
  return `${offload}; if VMware NSX uses UDP port ${dataPathPort}, create the cluster again with tsctl init --data-path-port ${OTHER_PORT}`;
}
