/** Bytes that VXLAN adds around the payload of an inner Ethernet frame: inner Ethernet 14, VXLAN 8, UDP 8, outer IP 20 or 40. */
export const VXLAN_OVERHEAD_IPV4_BYTES = 50;
export const VXLAN_OVERHEAD_IPV6_BYTES = 70;
/** Bytes that ESP adds in transport mode with AES-GCM and a 64-bit integrity check value, without the padding. */
const ESP_OVERHEAD_BYTES = 26;
/** ESP pads packets to multiples of this. */
const ESP_ALIGNMENT_BYTES = 4;
/** The smallest MTU of a link that carries IPv4 (RFC 791). */
const SMALLEST_MTU = 68;
/** MTU of Ethernet without jumbo frames, also assumed for an underlay whose MTU is not known. */
export const ETHERNET_MTU = 1500;

export interface UnderlayPath {
  /** MTU of the route to the other nodes; 1500 is assumed when it is absent. */
  readonly mtu?: number;
  readonly family: 4 | 6;
}

export interface MtuOptions {
  /**
   * The underlay's MTU as its owner set it in the network's driver option. It takes precedence over the route's MTU; 0 means
   * unset.
   */
  readonly driverMtu?: number;
  readonly encrypted?: boolean;
}

/**
 * The MTU of every link of an overlay network.
 * @throws RangeError when the result is outside of the range of usable MTUs
 */
export function overlayMtu(underlay: UnderlayPath, options: MtuOptions = {}): number {
  const outer = options.driverMtu || underlay.mtu || ETHERNET_MTU;
  let mtu = outer - (underlay.family === 6 ? VXLAN_OVERHEAD_IPV6_BYTES : VXLAN_OVERHEAD_IPV4_BYTES);
  if (options.encrypted) {
    mtu -= ESP_OVERHEAD_BYTES;
    mtu -= mtu % ESP_ALIGNMENT_BYTES;
  }
  if (!(mtu >= SMALLEST_MTU && mtu <= 65535)) {
    throw new RangeError(
      `an underlay MTU of ${outer} leaves ${mtu} bytes for the overlay: must be between ${SMALLEST_MTU} and 65535`,
    );
  }
  return mtu;
}
