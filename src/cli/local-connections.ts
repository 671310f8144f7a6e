import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { NodeInfoResponse } from "../api/generated/tswarm/v1/node.js";
import type { Hints } from "../client/open-connection.js";
import { formatSshHost } from "../client/ssh/host.js";
import type { SshLogin } from "../client/ssh/login.js";
import type { SshSettings } from "../client/ssh/manager-dialer.js";
import { DEFAULT_CONTROL_SOCKET } from "../model/nodes/local-sockets.js";
import type { Connection } from "../operations/connection.js";
import { CommandError } from "./failure.js";
import { printMessage } from "./render/message.js";
import { infoSocket, isThisNode, nodeSocket, type Settings } from "./settings.js";
import type { Terminal } from "./terminal.js";

/** The advice that is appended to connection errors: which flag, variable or group membership helps. */
export const HINTS: Hints = {
  timeout: " (use --timeout to change the limit)",
  address: " (use -s PATH or TSWARM_HOST for another socket)",
  permission: (path) => `; run tsctl as root${groupHint(path)}`,
};

/** Suggests the socket's group, whose members may open it. */
function groupHint(path: string): string {
  try {
    const gid = statSync(dirname(path)).gid;
    const group = readFileSync("/etc/group", "utf8")
      .split("\n")
      .map((line) => line.split(":"))
      .find(([, , id]) => id === String(gid))?.[0];
    if (gid !== 0 && group) return `, or join the group ${group}: usermod -aG ${group} "$USER"`;
  } catch {
    // Without a readable group file the hint names the socket's owner.
  }
  return " or as the owner of the socket";
}

const NO_CLUSTER =
  'no cluster is chosen; this machine cannot be a node itself, because it does not run Linux; choose an existing cluster with "tsctl context" or -s ssh://USER@HOST; to create a cluster, run "tsctl setup USER@HOST"';

/** @param isSilent whether nothing may be asked or printed, as while the shell completes a word */
export function sshSettings(terminal: Terminal, isSilent: boolean): SshSettings {
  const { env } = terminal;
  if (isSilent) return { env, sshOptions: ["-o", "BatchMode=yes"] };
  return {
    env,
    onSkip: (line) => printMessage(terminal, line),
    sudoPassword: terminal.input.isTerminal
      ? (host) => terminal.readSecret(`Password for sudo at ${formatSshHost(host)}: `)
      : undefined,
  };
}

/** The timeout for a local manager that starts; a longer start suggests a problem, which the user should see instead of waiting. */
const MANAGER_START_TIMEOUT_MS = 10_000;

/** Holds the connections of one run of tsctl. Each is opened once, and its modules are loaded only then. */
export class LocalConnections {
  #manager: Promise<Connection> | undefined;
  #node: Promise<Connection> | undefined;

  /** @param logins are used instead of new ones, for a manager that is reached over SSH */
  constructor(
    private readonly settings: Settings,
    private readonly logins: readonly SshLogin[] = [],
    private readonly ssh: SshSettings = {},
  ) {}

  manager(): Promise<Connection> {
    this.#manager ??= this.#openManager();
    return this.#manager;
  }

  /** Opens the connection to the daemon of this node. @throws UsageError when the manager is not on this host */
  node(): Promise<Connection> {
    this.#node ??= this.#openNode();
    return this.#node;
  }

  /**
   * Asks the daemon about this node. Root uses the daemon's main socket; other users use one that only gives this information.
   * @throws DeniedError for users who have access to neither
   */
  async nodeInfo(): Promise<NodeInfoResponse> {
    const node = await this.node();
    const [{ LocalNodeService }, { DeniedError }, { openConnection }] = await Promise.all([
      import("../api/generated/tswarm/v1/node.js"),
      import("../operations/connection.js"),
      import("../client/open-connection.js"),
    ]);
    try {
      return await node.call(LocalNodeService.info, {});
    } catch (error) {
      if (!(error instanceof DeniedError)) throw error;
      const connection = openConnection(infoSocket(this.settings.socket), {
        timeoutMs: this.settings.timeoutMs,
        hints: HINTS,
      });
      try {
        return await connection.call(LocalNodeService.info, {});
      } catch {
        throw error;
      } finally {
        connection.close();
      }
    }
  }

  /** Returns the staleness of the manager's answers, see {@link Connection}. */
  async staleMs(): Promise<number> {
    return (await this.#manager?.catch(() => undefined))?.staleMs ?? 0;
  }

  close(): void {
    for (const connection of [this.#manager, this.#node]) {
      connection?.then(
        (one) => one.close(),
        () => undefined,
      );
    }
  }

  async #openManager(): Promise<Connection> {
    const { openConnection } = await import("../client/open-connection.js");
    const { socket, timeoutMs, tls } = this.settings;
    if (!isThisNode(socket)) {
      const isDefault = socket.kind === "unix" && socket.path === DEFAULT_CONTROL_SOCKET;
      const whyAway = async () => (isDefault ? new CommandError(NO_CLUSTER) : undefined);
      const ssh = { ...this.ssh, logins: this.logins };
      const advice = socket.kind === "tcp" ? await import("./context/remote-advice.js") : undefined;
      const hints = { ...HINTS, certificate: advice?.certificateAdvice(this.settings) ?? "" };
      const { nodeLogins } = await import("./context/node-logins.js");
      const loginOf = nodeLogins(socket, this.ssh.env ?? {});
      return Object.assign(openConnection(socket, { timeoutMs, tls, ssh, whyAway, hints }), { loginOf });
    }
    const explain = async () => {
      const { whyNoManager } = await import("./no-manager.js");
      return whyNoManager(() => this.nodeInfo(), Math.min(timeoutMs, MANAGER_START_TIMEOUT_MS));
    };
    // Concurrent calls share one wait.
    let reason: ReturnType<typeof explain> | undefined;
    const whyAway = () => {
      reason ??= explain();
      return reason;
    };
    return openConnection(socket, { timeoutMs, whyAway, hints: HINTS });
  }

  async #openNode(): Promise<Connection> {
    const { openConnection } = await import("../client/open-connection.js");
    return openConnection(nodeSocket(this.settings.socket), { timeoutMs: this.settings.timeoutMs, hints: HINTS });
  }
}
