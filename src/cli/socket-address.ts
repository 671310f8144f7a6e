import { isIPv6 } from "node:net";
import { resolve } from "node:path";
import type { SocketAddress } from "../client/socket-address.js";
import { UsageError } from "./failure.js";

/** The size of sun_path in unix(7), less the final zero. */
const MAX_PATH_BYTES = 107;

/** Reads `/run/x.sock`, `unix:///run/x.sock`, `host:4242`, `[::1]:4242` or `tcp://host:4242`. @throws UsageError */
export function parseSocketAddress(text: string, flag: string): SocketAddress {
  const path = text.replace(/^unix:(?:\/\/)?/, "");
  if (text.startsWith("unix:") || path.includes("/") === !text.startsWith("tcp://")) {
    if (path === "" || path.includes("\0")) throw new UsageError(`${flag}: "${text}" is not a socket path`);
    if (Buffer.byteLength(resolve(path)) > MAX_PATH_BYTES) {
      throw new UsageError(`${flag}: the path exceeds the limit of ${MAX_PATH_BYTES} bytes for a unix socket`);
    }
    return { kind: "unix", path };
  }
  const match = /^(?:tcp:\/\/)?(\[[0-9a-fA-F:.]+\]|[^:/\s]+):(\d{1,5})$/.exec(text);
  const [, name = "", digits = ""] = match ?? [];
  const host = name.replace(/^\[|\]$/g, "");
  const port = Number(digits);
  if (port < 1 || port > 65_535 || (name.startsWith("[") && !isIPv6(host))) {
    throw new UsageError(`${flag}: "${text}" is neither a socket path (with a slash) nor HOST:PORT`);
  }
  return { kind: "tcp", host, port };
}
