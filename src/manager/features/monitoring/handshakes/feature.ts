/** Says in the status of a node that it has no session because its TLS handshakes fail. */
import type { Feature } from "../../../feature.js";
import { HandshakeNotes } from "./handshake-notes.js";

export const HANDSHAKES: Feature = {
  leader: ({ store, handshakes }) => ({ reconcilers: handshakes ? [new HandshakeNotes(store, handshakes)] : [] }),
};
