/** Sets how much a peer may send before this side says that it has read some of it (RFC 9113, section 5.2). */
import type { Http2Server, ServerHttp2Session } from "node:http2";
import type { Server } from "@grpc/grpc-js";

/**
 * The HTTP/2 flow-control window between managers (RFC 9113, section 5.2). HTTP/2 starts with 64 KiB for each round trip, so that 1.5 MiB take 24 of them
 * while later messages wait. This value permits 100 MB/s at 80 ms.
 */
export const MANAGER_WINDOW_BYTES = 8 << 20;

/**
 * Widens the windows of a server's connections. grpc-js has an option for clients alone, so this accesses its HTTP/2 servers directly; a
 * test notices when grpc-js keeps them elsewhere.
 * @param server the server, after its ports and injectors were created
 */
export function widenWindows(server: Server, bytes: number): void {
  const { http2Servers } = server as unknown as { readonly http2Servers?: ReadonlyMap<Http2Server, unknown> };
  for (const one of http2Servers?.keys() ?? []) {
    one.on("session", (session: ServerHttp2Session) => {
      session.settings({ initialWindowSize: bytes });
      session.setLocalWindowSize(bytes);
    });
  }
}
