/** Numbers of include/uapi/linux/netfilter/ipset/ip_set.h. */

/** The oldest version of the protocol, which all kernels accept. */
export const IPSET_PROTOCOL = 6;

/** Message types, NFNL_SUBSYS_IPSET << 8 | IPSET_CMD_*. */
export const IPSET_CMD_CREATE = 0x602;
export const IPSET_CMD_DESTROY = 0x603;
export const IPSET_CMD_FLUSH = 0x604;
export const IPSET_CMD_LIST = 0x607;
export const IPSET_CMD_ADD = 0x609;
export const IPSET_CMD_DEL = 0x60a;
export const IPSET_CMD_TEST = 0x60b;
export const IPSET_CMD_HEADER = 0x60c;

/** The error with which a test says that the entry is not in the set. */
export const IPSET_ERR_EXIST = 4103;

export const IPSET_ATTR_PROTOCOL = 1;
export const IPSET_ATTR_SETNAME = 2;
export const IPSET_ATTR_TYPENAME = 3;
export const IPSET_ATTR_REVISION = 4;
export const IPSET_ATTR_FAMILY = 5;
export const IPSET_ATTR_DATA = 7;
export const IPSET_ATTR_ADT = 8;

/** Attributes inside IPSET_ATTR_DATA. */
export const IPSET_ATTR_IP = 1;
export const IPSET_ATTR_CIDR = 3;
export const IPSET_ATTR_PORT = 4;
export const IPSET_ATTR_PROTO = 7;
export const IPSET_ATTR_CADT_FLAGS = 8;
export const IPSET_ATTR_HASHSIZE = 18;
export const IPSET_ATTR_MAXELEM = 19;
export const IPSET_ATTR_SKBMARK = 27;

export const IPSET_ATTR_IPADDR_IPV4 = 1;
export const IPSET_ATTR_IPADDR_IPV6 = 2;

export const IPSET_FLAG_WITH_SKBINFO = 1 << 6;

/** NLA_F_NET_BYTEORDER, without which ipset refuses numbers and addresses. */
export const BIG_ENDIAN = 0x4000;
