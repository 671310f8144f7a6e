/**
 * Bytes by which BEET mode lowers the MTU in addition to ESP: the kernel reserves room for the pseudo header that carries IP options
 * (IPV4_BEET_PHMAXLEN of include/uapi/linux/ip.h).
 */
export const BEET_OVERHEAD_BYTES = 8;
