/** IPsec around the VXLAN tunnels of encrypted networks, compatible with that of Docker. */
export { guardDrift, type IpsecDrift } from "./drift.js";
export { BLACKHOLE_INDEX, decryptedNamespace, ENCRYPTED_SOURCE_PORT } from "./identity.js";
export { markFrames } from "./marking.js";
export { BEET_OVERHEAD_BYTES } from "./overhead.js";
export { IpsecTunnels } from "./tunnels.js";
export type { IpsecKey, IpsecPeer, IpsecWanted } from "./wanted.js";
