/** The ids and names that identify the associations, policies, packets and devices of encrypted overlay networks. */
import { type Association, type Policy, xfrm } from "../native-bindings/xfrm/index.js";
import { namespaceName } from "../netns/names.js";

/** The request id (reqid) that distinguishes our associations from those of other IPsec programs. Docker uses the same value. */
export const REQUEST_ID = 0xd0c4e3;
/**
 * The UDP source port of encrypted networks' datagrams, by which policies select them. The kernel takes the source ports of other datagrams
 * from a range that begins at 1024 or above. Nobody outside sees the port.
 */
export const ENCRYPTED_SOURCE_PORT = 789;
/** XFRM interface id of the inbound associations: decrypted packets arrive on the xfrm device with this id. It reuses {@link REQUEST_ID}. */
export const INTERFACE_ID = 0xd0c4e3;
/** The packet mark that selects the second generation of an association: see {@link ./generation.ts}. The value is Docker's mark for encryption. */
export const ENCRYPT_MARK = 0xd0c4e3;

export function isOurAssociation({ requestId, protocol }: Association): boolean {
  return requestId === REQUEST_ID && protocol === xfrm.IPPROTO_ESP;
}

export function isOurPolicy({ direction, templates }: Policy): boolean {
  return (
    (direction === xfrm.XFRM_POLICY_OUT || direction === xfrm.XFRM_POLICY_FWD) &&
    templates.length > 0 &&
    templates.every(({ requestId }) => requestId === REQUEST_ID)
  );
}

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
