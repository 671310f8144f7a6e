/** Asks the kernel for the listening TCP sockets of a network namespace; see sock_diag(7). */
import { AF_INET, AF_INET6 } from "./libc.js";
import { NLM_F_DUMP } from "./netlink/constants.js";
import { parseAttributes } from "./netlink/message-reader.js";
import { NetlinkSocket } from "./netlink/socket.js";

/** Numbers of include/uapi/linux/netlink.h, sock_diag.h and in.h, and of include/net/tcp_states.h. */
const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;
const IPPROTO_TCP = 6;
const TCP_LISTEN = 10;
/** The size of struct inet_diag_sockid, and the places of its source port and address in struct inet_diag_msg. */
const SOCKET_ID_BYTES = 48;
const PORT_AT = 4;
const ADDRESS_AT = 8;
/** The size of struct inet_diag_msg, and the number of an attribute that follows it, from include/uapi/linux/inet_diag.h. */
const MESSAGE_BYTES = 72;
const INET_DIAG_SKV6ONLY = 11;

export interface TcpListener {
  /** 4 or 16 bytes. */
  readonly address: Buffer;
  readonly port: number;
  /** Whether a socket of IPv6 refuses clients of IPv4. */
  readonly isIpv6Only: boolean;
}

/**
 * Returns the listeners in the thread's namespace. Unlike /proc/net/tcp, this does not walk the table of the whole machine's connections, which takes
 * milliseconds even while it is empty.
 * @throws SystemCallError EPROTONOSUPPORT or NetlinkError ENOENT when the kernel lacks tcp_diag
 */
export function tcpListeners(): readonly TcpListener[] {
  using socket = NetlinkSocket.open(NETLINK_SOCK_DIAG, { strictCheck: false });
  return [AF_INET, AF_INET6].flatMap((family) =>
    socket
      .dump("list listening sockets", (writer) => {
        writer.begin(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP).u8(family).u8(IPPROTO_TCP).zeroes(2);
        writer
          .u32(1 << TCP_LISTEN)
          .zeroes(SOCKET_ID_BYTES)
          .end();
      })
      .map(({ payload }) => ({
        address: payload.subarray(ADDRESS_AT, ADDRESS_AT + (family === AF_INET ? 4 : 16)),
        port: payload.readUInt16BE(PORT_AT),
        isIpv6Only: parseAttributes(payload, MESSAGE_BYTES).get(INET_DIAG_SKV6ONLY)?.[0] === 1,
      })),
  );
}
