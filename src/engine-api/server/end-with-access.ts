/** Ends a client's connection when the client loses its access. That ends all that it carries: exec, attach, builds, logs, events and statistics. */
import type { Socket } from "node:net";
import { ApiError } from "../route.js";

export interface AccessTimes {
  readonly checkMs: number;
  /** How long a connection outlasts the last check that has succeeded. */
  readonly unconfirmedMs: number;
}

/** A manager that restarts ends no build, while one that stays away keeps no revoked client in. */
const TIMES: AccessTimes = { checkMs: 1000, unconfirmedMs: 30_000 };

/** @param check rejects with status 403 when the access has ended, and in another way when that is not known */
export function endWithAccess(socket: Socket, check: () => Promise<unknown>, times = TIMES): void {
  if (socket.destroyed) return;
  const limit = setTimeout(() => socket.destroy(), times.unconfirmedMs).unref();
  const next = setTimeout(async () => {
    try {
      await check();
      if (!socket.destroyed) limit.refresh();
    } catch (error) {
      if (error instanceof ApiError && error.status === 403) socket.destroy();
    }
    if (!socket.destroyed) next.refresh();
  }, times.checkMs).unref();
  socket.once("close", () => {
    clearTimeout(limit);
    clearTimeout(next);
  });
}
