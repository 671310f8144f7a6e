/** Returns the file descriptor of a socket, for which Node has no public API. @throws Error when the socket is closed */
export function descriptorOf(socket: object): number {
  const { _handle: handle } = socket as { readonly _handle?: { readonly fd: number } | null };
  if (!handle || handle.fd < 0) throw new Error("the socket is closed");
  return handle.fd;
}
