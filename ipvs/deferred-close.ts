/** Limit of the sockets that wait to be closed: a higher one saves grace periods, but holds more file descriptors open. */
const PENDING_MAX = 512;

let pending: Disposable[] = [];

/** Closes a socket together with others at the end of the current turn of the event loop. */
export function closeLater(socket: Disposable): void {
  if (pending.length === 0) setImmediate(closePending);
  pending.push(socket);
  if (pending.length >= PENDING_MAX) closePending();
}

/** Closes all pending sockets now. Call it before removing a namespace that has to be deleted at once. */
export function closePending(): void {
  const sockets = pending;
  pending = [];
  for (const socket of sockets) socket[Symbol.dispose]();
}
