/** The options of every gRPC connection in the cluster. */

import type { Http2Server, ServerHttp2Session } from "node:http2";
import type { ChannelOptions, Server } from "@grpc/grpc-js";

/** The limit on a request. */
const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;
/** What agents accept. A node's first assignments are one message, with the files of all its projects. */
const MAX_ASSIGNMENTS_BYTES = 2 ** 31 - 1;
/** The interval of HTTP/2 pings. It trades how soon a dead peer is noticed against the pings that a manager exchanges with every node. */
const KEEPALIVE_PERIOD_MS = 10_000;
/** How long a ping may stay unanswered: long enough for a busy peer, while a dead connection is still noticed within 20 seconds. */
const KEEPALIVE_TIMEOUT_MS = 10_000;

export const SERVER_OPTIONS: ChannelOptions = {
  "grpc.max_receive_message_length": MAX_MESSAGE_BYTES,
  "grpc.max_send_message_length": MAX_ASSIGNMENTS_BYTES,
  "grpc.keepalive_time_ms": KEEPALIVE_PERIOD_MS,
  "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
};

/** The options of channels to a manager. A dead peer is noticed within the keepalive time and timeout; retries are up to the caller. */
export const CHANNEL_OPTIONS: ChannelOptions = {
  // The name that managers' certificates carry, however the manager is reached.
  "grpc.ssl_target_name_override": "swarm-manager",
  // A follower passes assignments on.
  "grpc.max_receive_message_length": MAX_ASSIGNMENTS_BYTES,
  "grpc.max_send_message_length": MAX_MESSAGE_BYTES,
  "grpc.keepalive_time_ms": KEEPALIVE_PERIOD_MS,
  "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
  // Servers in Go, SwarmKit's among them, disconnect clients that ping them without a call.
  "grpc.keepalive_permit_without_calls": 0,
  // This is the backoff range of SwarmKit's agent sessions.
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 8000,
  "grpc.enable_http_proxy": 0,
  "grpc.enable_retries": 0,
};

/**
 * The HTTP/2 flow-control window between managers (RFC 9113, section 5.2). HTTP/2 starts with 64 KiB for each round trip, so that 1.5 MiB take 24 of them
 * while later messages wait. This value permits 100 MB/s at 80 ms.
 */
export const MANAGER_WINDOW_BYTES = 8 << 20;

/** The window for what a person sends: images, files and forwarded connections come from far away. */
export const CLIENT_WINDOW_BYTES = 1 << 20;
/** The window for what a node sends. It is smaller, because a heartbeat may wait behind as much output of a command. */
export const WORKER_WINDOW_BYTES = 256 * 1024;

/** What differs for the connection on which a manager forwards much data to the leader. */
export const BULK_FORWARDING: ChannelOptions = {
  "grpc-node.flow_control_window": MANAGER_WINDOW_BYTES,
  // Without calls there are no pings, so an unused connection could be dead.
  "grpc.client_idle_timeout_ms": 5000,
};

/** Returns the HTTP/2 servers of a server's ports and injectors. grpc-js does not offer them; a test notices when it keeps them elsewhere. */
export function http2ServersOf(server: Server): readonly Http2Server[] {
  const { http2Servers } = server as unknown as { readonly http2Servers?: ReadonlyMap<Http2Server, unknown> };
  return [...(http2Servers?.keys() ?? [])];
}

/**
 * Widens the windows of a server's connections, for which grpc-js has an option on clients alone.
 * @param server the server, after its ports and injectors were created
 */
export function widenWindows(server: Server, bytes: number): void {
  for (const one of http2ServersOf(server)) {
    one.on("session", (session: ServerHttp2Session) => {
      session.settings({ initialWindowSize: bytes });
      session.setLocalWindowSize(bytes);
    });
  }
}
