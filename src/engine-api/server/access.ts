import type { Socket } from "node:net";

/** The access level of a caller: full or read-only. */
export type Access = "all" | "read";

/** Determines what the peer of a connection may do. @throws ApiError when it may not call at all */
export type AccessCheck = (socket: Socket) => Promise<Access> | Access;
