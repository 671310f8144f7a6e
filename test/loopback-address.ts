import { randomInt } from "node:crypto";

/**
 * Returns a loopback address for one server. On 127.0.0.1, a server of another test may be given the port of one that is stopped: the restart then
 * fails, and its peers reach a stranger.
 */
export function ownLoopbackAddress(): string {
  return `127.${randomInt(1, 100)}.${randomInt(256)}.${randomInt(1, 255)}`;
}
