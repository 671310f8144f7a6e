import { namespaceName } from "../netns/names.js";

/**
 * Name of the link of the host's namespace to which the VXLAN datagrams of encrypted networks are routed. It drops them: only those that a policy
 * encrypts get another route.
 */
export const BLACKHOLE = "tswarm-ipsec";
/** Interface index of the blackhole link, the same on every host. It is far above the indexes that the kernel assigns, which count up from 1. */
export const BLACKHOLE_INDEX = 0xd0c4e3;
/** Name of the device by which decrypted datagrams arrive. */
export const DECRYPTED = "tswarm-esp";

/**
 * The name of the namespace in which decrypted datagrams arrive, and nothing else.
 * @throws RangeError for a node id that does not begin with 8 letters or digits
 */
export function decryptedNamespace(nodeId: string): string {
  return namespaceName(nodeId, "esp", "decrypted");
}
