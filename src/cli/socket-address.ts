import { isIPv6 } from "node:net";
import { resolve } from "node:path";
import { type SocketAddress, type SshSocket, sshAddress, type TcpAddress } from "../client/socket-address.js";
import { parseSshHost } from "../client/ssh/host.js";
import { UsageError } from "./failure.js";

/** The size of sun_path in unix(7), less the final zero. */
const MAX_PATH_BYTES = 107;

/** Reads `/run/x.sock`, `unix:///run/x.sock`, `host:4242`, `[::1]:4242`, `tcp://host:4242`, `a:4242,b:4242` or `ssh://user@a,ssh://user@b`. @throws UsageError */
export function parseSocketAddress(text: string, flag: string): SocketAddress {
  if (text.startsWith("ssh://")) return sshAddress(text.split(",").map((one) => parseSshSocket(one.trim(), flag)));
  if (/,\s*ssh:\/\//.test(text))
    throw new UsageError(
      `${flag}: the list mixes ssh:// addresses with other addresses; use ssh:// for all managers or for none`,
    );
  if (/^[^/]*@[^/]*$/.test(text) && !text.startsWith("unix:")) {
    throw new UsageError(`${flag}: an SSH address begins with ssh://, as in ssh://root@host1`);
  }
  const scheme = /^(?!unix:|tcp:)\w+:\/\//.exec(text)?.[0];
  if (scheme)
    throw new UsageError(`${flag}: ${scheme} is not supported; use ssh://USER@HOST, HOST:PORT or a socket path`);
  const path = text.replace(/^unix:(?:\/\/)?/, "");
  if (text.startsWith("unix:") || (path.includes("/") && !/(?:^|,\s*)tcp:\/\//.test(text))) {
    if (path === "" || path.includes("\0")) throw new UsageError(`${flag}: "${text}" is not a socket path`);
    if (Buffer.byteLength(resolve(path)) > MAX_PATH_BYTES) {
      throw new UsageError(`${flag}: the path exceeds the limit of ${MAX_PATH_BYTES} bytes for a unix socket`);
    }
    return { kind: "unix", path };
  }
  const [first, ...fallbacks] = text.split(",").map((one) => parseTcpAddress(one.trim(), flag));
  return fallbacks.length === 0 ? first! : { ...first!, fallbacks };
}

function parseTcpAddress(text: string, flag: string): TcpAddress {
  const match = /^(?:tcp:\/\/)?(\[[0-9a-fA-F:.]+\]|[^:/\s]+):(\d{1,5})$/.exec(text);
  const [, name = "", digits = ""] = match ?? [];
  const host = name.replace(/^\[|\]$/g, "");
  const port = Number(digits);
  if (port < 1 || port > 65_535 || (name.startsWith("[") && !isIPv6(host))) {
    throw new UsageError(`${flag}: "${text}" is neither a socket path (with a slash) nor HOST:PORT`);
  }
  return { kind: "tcp", host, port };
}

function parseSshSocket(text: string, flag: string): SshSocket {
  const [, host = text, path] = /^(ssh:\/\/[^/]*)(\/.+)$/.exec(text) ?? [];
  try {
    return { ...parseSshHost(host), ...(path ? { path } : {}) };
  } catch (error) {
    throw new UsageError(`${flag}: ${(error as Error).message}`);
  }
}
