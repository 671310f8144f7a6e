/** Reads the ports of `tsctl port-forward`, and listens on them at this machine's loopback. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { RELAY_SOCKET_OPTIONS } from "../../async/socket-relay.js";
import { CommandError, UsageError } from "../failure.js";

export interface PortPair {
  /** 0 for any free port. */
  readonly local: number;
  readonly remote: number;
}

const MAX_PORT = 65_535;

/** Parses arguments of the form [LOCAL:]PORT. @throws UsageError */
export function parsePortPairs(texts: readonly string[]): readonly PortPair[] {
  const pairs = texts.map((text) => {
    const [, localText, remoteText] = /^(?:(\d*):)?(\d+)(?:\/tcp)?$/.exec(text) ?? [];
    const local = Number(localText ?? remoteText);
    const remote = Number(remoteText);
    if (local <= MAX_PORT && remote >= 1 && remote <= MAX_PORT) return { local, remote };
    throw new UsageError(`invalid port ${JSON.stringify(text)}; use a TCP port, or LOCAL:PORT such as 15432:5432`);
  });
  const twice = pairs.find(({ local }, at) => local !== 0 && pairs.findIndex((one) => one.local === local) < at);
  if (twice) throw new UsageError(`local port ${twice.local} is specified twice`);
  return pairs;
}

/**
 * Listens on 127.0.0.1, and on ::1 where the machine has it. A port that is taken at either is refused, or "localhost" might reach another program.
 * @param servers gets each server, for the caller to close
 * @returns the local port
 * @throws CommandError
 */
export async function listenOnLoopback(
  { local, remote }: PortPair,
  servers: Server[],
  accept: (socket: Socket, port: number) => void,
): Promise<number> {
  let port = local;
  for (const host of ["127.0.0.1", "::1"]) {
    const server = createServer({ ...RELAY_SOCKET_OPTIONS, noDelay: true }, (socket) => accept(socket, port));
    try {
      await once(server.listen({ host, port }), "listening");
      servers.push(server);
      port = (server.address() as AddressInfo).port;
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      if (host === "::1" && ["EADDRNOTAVAIL", "EAFNOSUPPORT"].includes(code)) continue;
      const reason = { EADDRINUSE: "is in use", EACCES: "needs root" }[code] ?? `cannot be opened (${message})`;
      const other = port < 50_000 ? port + 10_000 : port - 10_000;
      throw new CommandError(`local port ${port} ${reason}; choose another, as in ${other}:${remote}`);
    }
  }
  return port;
}
