/** An agent's connection to the keeper of its resolvers' sockets. A keeper that fails or hangs is killed, because it would hold ports and namespaces. */
import { Socket } from "node:net";
import { connectUnix } from "../../../../native-bindings/descriptor-passing.js";
import { peerCredentials } from "../../../../native-bindings/socket-descriptors.js";
import { attempt } from "../../../async/attempt.js";
import { pause, within } from "../../../async/timeout.js";
import { unlessMissing } from "../../../host/missing-file.js";
import { DONE, type KeeperMessage, keeperPath, type ResolverSockets, receive, send } from "./protocol.js";

/** The keeper answers at once, unless its memory has to come back from swap. */
const ANSWER_LIMIT_MS = 3000;

export class KeeperConnection {
  readonly closed: Promise<void>;
  readonly #fd: number;
  readonly #socket: Socket;

  /**
   * Connects to the node's keeper.
   * @param onKept gets the sockets that the keeper has, and has to close them
   * @returns undefined when no keeper runs
   * @throws SystemCallError
   */
  static async open(
    runDir: string,
    onKept: (inode: number, sockets: ResolverSockets) => void,
  ): Promise<KeeperConnection | undefined> {
    const fd = unlessMissing(() => connectUnix(keeperPath(runDir)), "ECONNREFUSED");
    if (fd === undefined) return undefined;
    const isComplete = await receiveKept(fd, onKept).catch(() => false);
    const connection = new KeeperConnection(fd);
    if (isComplete) return connection;
    await connection.kill();
    return undefined;
  }

  /** Node's own reading would lose descriptors, so it begins only after the last of them. */
  private constructor(fd: number) {
    this.#fd = fd;
    this.#socket = new Socket({ fd, readable: true, writable: false });
    // Every error closes the socket.
    this.#socket.on("error", () => {}).resume();
    this.closed = new Promise((resolve) => this.#socket.once("close", () => resolve()));
  }

  /** Sends a change, one at a time. Never rejects. Resolves when the keeper has applied it, or is gone. */
  async tell(message: KeeperMessage): Promise<void> {
    if (this.#socket.destroyed) return;
    const answered = new Promise<boolean>((resolve) => {
      const done = (): void => {
        this.#socket.off("data", done).off("close", done);
        resolve(true);
      };
      this.#socket.on("data", done).on("close", done);
      send(this.#fd, message);
    });
    if (!(await within(ANSWER_LIMIT_MS, answered).catch(() => false))) await this.kill();
  }

  /** Ends the keeper. Resolves when it is gone. */
  async kill(): Promise<void> {
    if (this.#socket.destroyed) return;
    const { pid } = peerCredentials(this.#fd);
    if (pid > 0) attempt(() => process.kill(pid, "SIGKILL"));
    await within(ANSWER_LIMIT_MS, this.closed);
    this.close();
  }

  /** Leaves the keeper to wait for the next agent. */
  close(): void {
    this.#socket.destroy();
  }
}

/** @returns whether the keeper has sent all of its sockets in time @throws SystemCallError */
async function receiveKept(fd: number, onKept: (inode: number, sockets: ResolverSockets) => void): Promise<boolean> {
  // The polls are counted, because time in which this thread was busy is not the keeper's fault.
  for (let polls = 0; polls < ANSWER_LIMIT_MS;) {
    try {
      const message = receive(fd);
      if (!message || message.inode === DONE) return message !== undefined;
      if (message.sockets) onKept(message.inode, message.sockets);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
      polls++;
      await pause(1);
    }
  }
  return false;
}
