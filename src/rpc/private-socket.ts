import type { Server, ServerCredentials } from "@grpc/grpc-js";

/** The number of servers that are being bound, and the umask from before the first of them. */
let binding = 0;
let usualUmask = 0;

/**
 * Binds a server to a unix socket that only its owner may open, from the moment it is created.
 * @param umask it applies to the whole process meanwhile; the default leaves new folders usable
 */
export async function bindPrivately(
  server: Server,
  path: string,
  credentials: ServerCredentials,
  umask = 0o077,
): Promise<void> {
  const before = process.umask(umask);
  if (binding++ === 0) usualUmask = before;
  try {
    await new Promise<void>((resolve, reject) => {
      server.bindAsync(`unix:${path}`, credentials, (error) => (error ? reject(error) : resolve()));
    });
  } finally {
    if (--binding === 0) process.umask(usualUmask);
  }
}
