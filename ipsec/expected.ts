/**
 * Derives the security associations and policies from the wanted state. All functions are pure.
 *
 * For each peer there is an inbound association for every key, one outbound association, and a policy that directs the
 * datagrams of encrypted networks to it.
 */
import { type Association, type Policy, xfrm } from "../native-bindings/xfrm/index.js";
import { ENCRYPT_MARK, ENCRYPTED_SOURCE_PORT, INTERFACE_ID, REQUEST_ID } from "./identity.js";
import { spiOf } from "./spi.js";
import type { IpsecKey, IpsecWanted } from "./wanted.js";

/** The cipher (AES-GCM, RFC 4106) and the length of its integrity check value are Docker's, so that nodes of both kinds interoperate. */
const ALGORITHM = "rfc4106(gcm(aes))";
const ICV_BITS = 64;
const IPPROTO_UDP = 17;
const ANY_ADDRESS = "0.0.0.0";
/** Masquerading keeps a source port, or replaces one of 512 to 1023 by another of that range: see nf_nat_l4proto_unique_tuple of Linux. */
const PORT_RANGE_MASK = 0xfe00;

export interface ExpectedPeer {
  readonly receiving: readonly Association[];
  /** The outbound association, without the mark that selects its generation: see {@link ./generation.ts}. */
  readonly sending: Association;
  readonly policy: Policy;
}

export function expectedPeers({ localAddress, vxlanPort, peers }: IpsecWanted): readonly ExpectedPeer[] {
  return peers.map(({ address, sendKey, receiveKeys }) => {
    // BEET mode looks like transport mode on the wire, but the kernel routes the datagram again after encrypting it.
    const sending = { ...association(localAddress, sendKey, address), mode: xfrm.XFRM_MODE_BEET };
    return {
      receiving: receiveKeys.map((key) => ({
        ...association(address, key, localAddress),
        interfaceId: INTERFACE_ID,
      })),
      sending,
      policy: policyFor(sending, vxlanPort),
    };
  });
}

function association(source: string, { tag, key }: IpsecKey, destination: string): Association {
  const spi = spiOf(source, tag, destination);
  const keyAndSalt = Buffer.allocUnsafe(key.length + 4);
  keyAndSalt.set(key);
  keyAndSalt.writeUInt32BE(spi, key.length);
  return {
    source,
    destination,
    protocol: xfrm.IPPROTO_ESP,
    spi,
    mode: xfrm.XFRM_MODE_TRANSPORT,
    requestId: REQUEST_ID,
    replayWindow: 0,
    aead: { name: ALGORITHM, key: keyAndSalt, icvBits: ICV_BITS },
  };
}

function policyFor({ source, destination, protocol, spi, mode, requestId }: Association, port: number): Policy {
  return {
    selector: {
      source,
      sourcePrefixLength: 32,
      destination,
      destinationPrefixLength: 32,
      protocol: IPPROTO_UDP,
      sourcePort: ENCRYPTED_SOURCE_PORT,
      destinationPort: port,
    },
    direction: xfrm.XFRM_POLICY_OUT,
    action: xfrm.XFRM_POLICY_ALLOW,
    // The policy for marked datagrams comes first: this one selects them too.
    priority: 1,
    templates: [{ source, destination, protocol, spi, requestId, mode }],
  };
}

/** Returns a copy of the policy for marked datagrams, which selects the second generation of the association. */
export function forMarked(policy: Policy): Policy {
  return { ...policy, priority: 0, mark: { value: ENCRYPT_MARK, mask: 0xffffffff } };
}

/**
 * Returns the policy that drops forwarded datagrams which could pass for a network's own, or none without peers. The kernel looks for a
 * policy again after masquerading, when a container's datagram has the host's address, and would encrypt it.
 */
export function forwardingGuards({ vxlanPort, peers }: IpsecWanted): readonly Policy[] {
  if (peers.length === 0) return [];
  const anywhere = { source: ANY_ADDRESS, destination: ANY_ADDRESS };
  const guard: Policy = {
    selector: {
      ...anywhere,
      sourcePrefixLength: 0,
      destinationPrefixLength: 0,
      protocol: IPPROTO_UDP,
      sourcePort: ENCRYPTED_SOURCE_PORT & PORT_RANGE_MASK,
      sourcePortMask: PORT_RANGE_MASK,
      destinationPort: vxlanPort,
    },
    direction: xfrm.XFRM_POLICY_FWD,
    action: xfrm.XFRM_POLICY_BLOCK,
    priority: 0,
    // The kernel ignores the template of a policy that blocks. Its request id marks the policy as ours.
    templates: [
      { ...anywhere, protocol: xfrm.IPPROTO_ESP, spi: 0, requestId: REQUEST_ID, mode: xfrm.XFRM_MODE_TRANSPORT },
    ],
  };
  return [guard];
}
