/** Connects to the socket of a manager over SSH. Of several hosts it takes the first whose manager has a leader. */

import type { ClientHttp2Session } from "node:http2";
import { Duplex } from "node:stream";
import type { ReadableWritablePair } from "node:stream/web";
import { getSystemErrorMap } from "node:util";
import { DEFAULT_CONTROL_SOCKET } from "../../model/nodes/local-sockets.js";
import { chooseManager, type Reached } from "../rpc/choose-manager.js";
import { ConnectError } from "../rpc/errors.js";
import type { SshSocket } from "../socket-address.js";
import { lastLine, SshError, SudoError } from "./failure.js";
import { formatSshHost, type SshHost, sshUrl } from "./host.js";
import type { SshLogin } from "./login.js";
import { type RemoteScript, type StartOptions, startScript } from "./start.js";

export interface SshSettings extends Pick<StartOptions, "env" | "sshOptions"> {
  /** Logins to use instead of new ones. */
  readonly logins?: readonly SshLogin[];
  readonly sudoPassword?: ((host: SshHost) => Promise<string>) | undefined;
  /** Gets a line for each host that was passed over. */
  readonly onSkip?: (line: string) => void;
}

/** The part of a connection that is the same without SSH. */
export interface Protocol {
  /** @throws ConnectError */
  handshake(stream: Duplex, timeoutMs: number): Promise<ClientHttp2Session>;
  /** Returns why the manager cannot change the cluster; "" when it can. */
  problemOf(session: ClientHttp2Session, timeoutMs: number): Promise<string>;
}

/** Commands that wait for a manager try several times a second, and firewalls ban a client that logs in so often. */
const LOGIN_PAUSE_MS = 6000;

/**
 * Joins the standard streams to the socket. It needs only Node, and so works with every release on the host. It does not call `process.exit()`, which
 * can hang: see src/host/safe-exit.ts.
 */
const RELAY = `const socket = require("net").connect(process.argv[1]);
socket.on("error", (error) => console.error(error.code)).on("close", () => process.stdin.destroy());
process.stdin.on("end", () => socket.destroy()).pipe(socket).pipe(process.stdout);`;
const SCRIPT = `for node in /usr/lib/tswarm/bin/node node; do command -v $node >/dev/null && exec $node -e "$2" -- "$1"; done
echo ENOENT >&2`;
/** Succeeds when the user may not open the socket, or may not see whether it exists. */
const IS_DENIED = `p=$1; until [ -e "$p" ]; do p=$(dirname "$p"); done
if [ "$p" = "$1" ]; then [ ! -w "$p" ]; else [ ! -x "$p" ]; fi`;

export class ManagerDialer {
  /** The host of the latest connection. */
  host: SshSocket | undefined;
  #dialedAtMs = Number.NEGATIVE_INFINITY;
  #failure: unknown;
  readonly #passwords = new Map<SshHost, Promise<string>>();

  /** @param timeoutMs the time that the last host has for each step */
  constructor(
    private readonly hosts: readonly SshSocket[],
    private readonly protocol: Protocol,
    private readonly timeoutMs: number,
    private readonly settings: SshSettings,
  ) {}

  /** Whether a new login may help when the manager is unavailable. ssh itself notices a connection that has broken. */
  get mayFindOther(): boolean {
    return this.hosts.length > 1 && !this.#isPausing();
  }

  /** Only connects, so no request of the caller is ever sent twice. @throws ConnectError */
  async dial(): Promise<ClientHttp2Session> {
    if (this.#failure && this.#isPausing() && !this.settings.logins?.length) throw this.#failure;
    try {
      const { host, session } = await this.#choose();
      this.host = host;
      this.#failure = undefined;
      return session;
    } catch (error) {
      this.#failure = error;
      throw error;
    } finally {
      this.#dialedAtMs = performance.now();
    }
  }

  #isPausing(): boolean {
    return performance.now() < this.#dialedAtMs + LOGIN_PAUSE_MS;
  }

  async #choose(): Promise<Reached<SshSocket>> {
    const reached = await chooseManager({
      hosts: this.hosts,
      previous: this.host,
      timeoutMs: this.timeoutMs,
      nameOf: formatSshHost,
      connect: (host, timeoutMs) =>
        this.#connect(host, timeoutMs).catch((error: unknown) => {
          if (error instanceof SshError) return error.message;
          throw error;
        }),
      problemOf: this.protocol.problemOf,
      onSkip: this.settings.onSkip,
    });
    if (typeof reached === "string") throw new ConnectError("ESSH", reached, "connect");
    return reached;
  }

  /** @throws SshError */
  async #connect(host: SshSocket, timeoutMs: number): Promise<ClientHttp2Session> {
    const relay = await this.#startRelay(host, timeoutMs);
    let errors = "";
    relay.stderr.resume().on("data", (part: Buffer) => {
      errors = (errors + part).slice(-1000);
    });
    // Node takes a pair of its own streams too, which its type declarations leave out.
    const stream = Duplex.from({ readable: relay.stdout, writable: relay.stdin } as unknown as ReadableWritablePair);
    const stop = () => {
      stream.destroy();
      relay.stop();
    };
    stream.on("error", stop);
    try {
      return (await this.protocol.handshake(stream, timeoutMs)).once("close", stop);
    } catch (error) {
      // The relay's reason may arrive after the end of its output.
      const isSilent = (error as ConnectError).code === "ETIMEDOUT";
      if (!isSilent) await relay.finish();
      stop();
      throw new SshError(host, isSilent ? "its manager does not answer" : whyNoManager(host, lastLine(errors)));
    }
  }

  async #startRelay(host: SshSocket, connectTimeoutMs: number): Promise<RemoteScript> {
    const { logins = [], sudoPassword: ask, env, sshOptions } = this.settings;
    const options = {
      args: [host.path ?? DEFAULT_CONTROL_SOCKET, RELAY],
      asRoot: { when: IS_DENIED },
      connectTimeoutMs,
    };
    const login = logins.find((one) => sshUrl(one.host) === sshUrl(host));
    const sudoPassword = () => {
      if (!this.#passwords.has(host)) this.#passwords.set(host, ask!(host));
      return this.#passwords.get(host)!;
    };
    try {
      if (login) return await login.start(SCRIPT, options);
      return await startScript(host, SCRIPT, { ...options, env, sshOptions, sudoPassword: ask && sudoPassword });
    } catch (error) {
      if (!(error instanceof SudoError)) throw error;
      this.#passwords.delete(host);
      const remedy = `as root on the host, run "usermod -aG tswarm-manager ${host.user ?? "USER"}"`;
      throw new SshError(host, `no permission for the manager's socket, and ${error.problem}; ${remedy}`);
    }
  }
}

/** @param printed the relay's last line: a code of the system, or nothing when the other side has hung up */
function whyNoManager(host: SshSocket, printed: string): string {
  if (!["", "ENOENT", "ECONNREFUSED", "ECONNRESET", "EPIPE"].includes(printed)) {
    const words = [...getSystemErrorMap().values()].find(([code]) => code === printed)?.[1] ?? printed;
    const cause = printed === "ENOTDIR" ? "a part of the path is not a directory" : words;
    return `cannot open the manager's socket ${host.path ?? DEFAULT_CONTROL_SOCKET} on host ${host.host} (${cause}); check the path of the socket`;
  }
  return `no manager runs on ${host.host}; to see why, log in to ${host.host} and run "tsctl info"`;
}
