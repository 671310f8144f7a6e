/** Finds the size above which a path drops every packet. Random loss and congestion have no such limit that is exact to the byte. */

/** Sends an echo request of each size at once. @returns the sizes of those that were answered */
export type SendSizes = (sizes: readonly number[]) => Promise<readonly number[]>;

/** A path that loses packets of this size has another fault. */
const SMALL_BYTES = 500;
/** The answers to this many jumbo frames fit into a socket's buffer. */
const BURST = 8;
/** In each round, all but one packet of a burst must pass, and none of the larger ones between them. Chance does that less than once in 10^11 times. */
const ROUNDS = 3;

/** @returns the largest size that passes; undefined if `mtu` does, or if the losses do not depend on the size alone */
export async function findSizeLimit(send: SendSizes, mtu: number): Promise<number | undefined> {
  if (mtu <= SMALL_BYTES || (await send([mtu])).length > 0) return undefined;
  let passing = SMALL_BYTES;
  for (let lost = mtu; lost - passing > 1;) {
    const step = Math.ceil((lost - passing) / BURST);
    const sizes = Array.from({ length: BURST }, (_, at) => passing + at * step);
    const answered = await send(sizes.filter((size) => size < lost));
    if (answered.length === 0) return undefined;
    passing = Math.max(...answered);
    lost = Math.min(lost, passing + step);
  }
  const pairs = Array.from({ length: BURST }, (_, at) => [at % 2 === 0 ? passing + 1 : mtu, passing]);
  for (let round = 0; round < ROUNDS; round++) {
    const answered = await send(pairs.flat());
    if (answered.length < BURST - 1 || answered.some((size) => size > passing)) return undefined;
  }
  return passing;
}
