/**
 * Numbers of nf_tables over netlink. Sources: include/uapi/linux/netfilter/nf_tables.h, nfnetlink.h, linux/netfilter.h.
 */

/** The nfnetlink subsystem of nf_tables, which is the upper byte of every message type. */
export const NFNL_SUBSYS_NFTABLES = 10;
export const NFNL_MSG_BATCH_BEGIN = 0x10;
export const NFNL_MSG_BATCH_END = 0x11;
/** Size of struct nfgenmsg: family u8, version u8, resource id u16 big endian. */
export const NFGENMSG_BYTES = 4;

export const NFT_MSG_NEWTABLE = 0;
export const NFT_MSG_GETTABLE = 1;
export const NFT_MSG_DELTABLE = 2;
export const NFT_MSG_NEWCHAIN = 3;
export const NFT_MSG_GETCHAIN = 4;
export const NFT_MSG_DELCHAIN = 5;
export const NFT_MSG_NEWRULE = 6;
export const NFT_MSG_GETRULE = 7;
export const NFT_MSG_DELRULE = 8;
export const NFT_MSG_NEWSET = 9;
export const NFT_MSG_GETSET = 10;
export const NFT_MSG_DELSET = 11;
export const NFT_MSG_NEWSETELEM = 12;
export const NFT_MSG_GETSETELEM = 13;
export const NFT_MSG_DELSETELEM = 14;
export const NFT_MSG_NEWGEN = 15;
export const NFT_MSG_GETGEN = 16;

/** Flags of a set. */
export const NFT_SET_ANONYMOUS = 0x1;
export const NFT_SET_CONSTANT = 0x2;
export const NFT_SET_INTERVAL = 0x4;
export const NFT_SET_MAP = 0x8;
export const NFT_SET_TIMEOUT = 0x10;
/** Rules add the set's elements, which may have counters. */
export const NFT_SET_EVAL = 0x20;

/** Flags of a set element. */
export const NFT_SET_ELEM_INTERVAL_END = 0x1;
export const NFT_SET_ELEM_CATCHALL = 0x2;

/** The `dataType` of a map whose values are verdicts. */
export const NFT_DATA_VERDICT = 0xffffff00;

/** Flags of a table. */
export const NFT_TABLE_F_DORMANT = 0x1;

/** Bits of a register that `ct state` was loaded into. */
export const CT_STATE_INVALID = 0x1;
export const CT_STATE_ESTABLISHED = 0x2;
export const CT_STATE_RELATED = 0x4;
export const CT_STATE_NEW = 0x8;

/** Bits of a register that `ct status` was loaded into: IPS_* of linux/netfilter/nf_conntrack_common.h. */
export const CT_STATUS_ASSURED = 0x4;
export const CT_STATUS_CONFIRMED = 0x8;
export const CT_STATUS_DST_NAT = 0x20;

/** Flags of the expression `fib`, which select the address that is looked up. */
export const NFTA_FIB_F_SADDR = 0x1;
export const NFTA_FIB_F_DADDR = 0x2;
/** The result of `fib … type` for an address of the namespace: RTN_LOCAL of linux/rtnetlink.h. */
export const RTN_LOCAL = 2;

/** Codes for an unreachable port in ICMP (linux/icmp.h) and ICMPv6 (linux/icmpv6.h). */
export const ICMP_PORT_UNREACH = 3;
export const ICMPV6_PORT_UNREACH = 4;

export const IPPROTO_ICMP = 1;
export const IPPROTO_TCP = 6;
export const IPPROTO_UDP = 17;
export const IPPROTO_ICMPV6 = 58;
export const IPPROTO_SCTP = 132;

/** Hook priorities of linux/netfilter_ipv4.h. */
export const PRIORITY_MANGLE = -150;
export const PRIORITY_NAT_DESTINATION = -100;
export const PRIORITY_FILTER = 0;
export const PRIORITY_NAT_SOURCE = 100;

/**
 * Type numbers that nft(8) assigns to keys and values of sets. It needs them only for display; the kernel stores them unchanged.
 */
export const KEY_TYPE_IPV4_ADDRESS = 7;
export const KEY_TYPE_IPV6_ADDRESS = 8;
export const KEY_TYPE_ETHER_ADDRESS = 9;
export const KEY_TYPE_INET_PROTOCOL = 12;
export const KEY_TYPE_INET_SERVICE = 13;
export const KEY_TYPE_MARK = 19;
/**
 * Type number of an integer, which has no length of its own. nft(8) 1.0 aborts when it lists a concatenation with it; use
 * KEY_TYPE_MARK for any 4-byte number.
 */
export const KEY_TYPE_INTEGER = 4;

/** The largest size of one NFTA_SET_ELEM_LIST_ELEMENTS attribute, whose length field has 16 bits. */
export const ELEMENT_LIST_MAX_BYTES = 0xffff;
/** The largest size of the user data of a rule, set or element. */
export const USERDATA_MAX_BYTES = 256;

/**
 * User data of a set that tells nft(8) the byte order of its keys (type 0) or values (type 1), which it would otherwise
 * print in the wrong order: the type, 4 bytes, and 1 for the host's order.
 */
export const HOST_ENDIAN_KEY: Uint8Array = Uint8Array.of(0, 4, 1, 0, 0, 0);
export const HOST_ENDIAN_VALUE: Uint8Array = Uint8Array.of(1, 4, 1, 0, 0, 0);
