/**
 * An outbound association has two generations with the same SPI, so that one can replace the other without a lost packet.
 *
 * The kernel identifies an association by its SPI, its destination and its mark. A policy finds those whose mark agrees with its own
 * in the bits of their mask. So the first generation is found by the policy without a mark, and the second one by that for marked
 * datagrams; neither is taken for the other. Frames are marked only while a peer is sent to with the second generation, since the kernel
 * looks up the route and the association for every marked datagram, whereas it caches them for unmarked ones.
 *
 * A key may serve two associations: each begins its initialization vectors at a random number of 64 bits.
 */
import type { Association, Mark, ObservedAssociation } from "../native-bindings/xfrm/index.js";
import { ENCRYPT_MARK } from "./identity.js";

/** The XFRM mark of each generation's association. */
export const GENERATIONS: readonly Mark[] = [
  { value: 0, mask: 0xffffffff },
  { value: ENCRYPT_MARK, mask: ENCRYPT_MARK },
];
/** Index in {@link GENERATIONS} of the generation that encrypts marked datagrams. */
export const MARKED = 1;

/**
 * The sequence number at which an association is replaced: the soft limit of its life. Without extended sequence numbers, which Docker's nodes do not have, it
 * ends at 2^32; the other half lasts for hours at a million packets a second.
 */
export const SOFT_LIMIT_SEQUENCE = 2 ** 31;

export function generationOf({ mark }: Pick<Association, "mark">): number {
  return GENERATIONS.findIndex(({ value, mask }) => mark?.value === value && mark.mask === mask);
}

export function isExpiring({ usage }: ObservedAssociation): boolean {
  return !usage.isExtended && usage.sentSequence >= SOFT_LIMIT_SEQUENCE;
}
