/** What clients need to know of MTUs, without the kernel's layers that network-mtu.ts loads. */

/** The driver option that replaces the MTU of the path between hosts. */
export const MTU_OPTION = "com.docker.network.driver.mtu";

/** A smaller path MTU is not trusted: the kernel learns it from ICMP messages, which can be forged, and RFC 1191 finds hardly any links below it. */
export const MIN_PATH_MTU = 1280;
