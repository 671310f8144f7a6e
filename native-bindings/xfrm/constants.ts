/** Numbers of include/uapi/linux/xfrm.h. */

export const XFRM_MSG_NEWSA = 0x10;
export const XFRM_MSG_DELSA = 0x11;
export const XFRM_MSG_GETSA = 0x12;
export const XFRM_MSG_NEWPOLICY = 0x13;
export const XFRM_MSG_DELPOLICY = 0x14;
export const XFRM_MSG_GETPOLICY = 0x15;
export const XFRM_MSG_UPDPOLICY = 0x19;
export const XFRM_MSG_FLUSHSA = 0x1c;
export const XFRM_MSG_FLUSHPOLICY = 0x1d;

export const XFRMA_TMPL = 5;
export const XFRMA_REPLAY_VAL = 10;
export const XFRMA_SRCADDR = 13;
export const XFRMA_ALG_AEAD = 18;
export const XFRMA_MARK = 21;
export const XFRMA_REPLAY_ESN_VAL = 23;
export const XFRMA_ADDRESS_FILTER = 26;
export const XFRMA_IF_ID = 31;

export const IPPROTO_ESP = 50;

export const XFRM_MODE_TRANSPORT = 0;
/** Bound end-to-end tunnel: packets look as in transport mode, and have a route of their own once they are encrypted. */
export const XFRM_MODE_BEET = 4;
export const XFRM_POLICY_IN = 0;
export const XFRM_POLICY_OUT = 1;
export const XFRM_POLICY_FWD = 2;
export const XFRM_POLICY_ALLOW = 0;
export const XFRM_POLICY_BLOCK = 1;

/** Sizes of structures, on 64-bit hosts. */
export const ADDRESS_BYTES = 16;
export const SELECTOR_BYTES = 56;
export const LIFETIME_LIMITS_BYTES = 64;
export const SA_INFO_BYTES = 224;
export const POLICY_INFO_BYTES = 168;
export const TEMPLATE_BYTES = 64;
export const ADDRESS_FILTER_BYTES = 36;
export const ALGORITHM_NAME_BYTES = 64;
