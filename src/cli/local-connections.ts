import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { NodeInfoResponse } from "../api/generated/tswarm/v1/node.js";
import type { Connection, Hints } from "../client/connection.js";
import { infoSocket, nodeSocket, type Settings } from "./settings.js";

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

/** The timeout for a local manager that starts; a longer start suggests a problem, which the user should see instead of waiting. */
const MANAGER_START_TIMEOUT_MS = 10_000;

/** Holds the connections of one run of tsctl. Each is opened once, and its modules are loaded only then. */
export class LocalConnections {
  #manager: Promise<Connection> | undefined;
  #node: Promise<Connection> | undefined;

  constructor(private readonly settings: Settings) {}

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
    const [{ LocalNodeService }, { DeniedError, openConnection }] = await Promise.all([
      import("../api/generated/tswarm/v1/node.js"),
      import("../client/connection.js"),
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
    const { openConnection } = await import("../client/connection.js");
    const { socket, timeoutMs, tls } = this.settings;
    if (socket.kind !== "unix") return openConnection(socket, { timeoutMs, tls, hints: HINTS });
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
    const { openConnection } = await import("../client/connection.js");
    return openConnection(nodeSocket(this.settings.socket), { timeoutMs: this.settings.timeoutMs, hints: HINTS });
  }
}
