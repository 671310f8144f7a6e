/** Writes a task's secrets and configs into the FIFO that its set-up reads. */
import { closeSync, constants, openSync } from "node:fs";
import { Socket } from "node:net";

/** Writes a task's secrets and configs into the FIFO that its set-up reads. */
export class PayloadFeed {
  readonly #socket: Socket;

  /** Opens the FIFO, so that the set-up finds a writer, and begins to write. */
  constructor(path: string, data: readonly Uint8Array[]) {
    const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    this.#socket = new Socket({ fd, readable: false });
    // Errors are ignored here, because the set-up notices and reports missing data.
    this.#socket.on("error", () => this.#socket.destroy());
    for (const bytes of data) this.#socket.write(bytes);
  }

  /** Closes the FIFO: a process that still reads from it gets the end of file. */
  close(): void {
    this.#socket.destroy();
  }

  /** Ends the wait of a set-up for data from an agent process that no longer exists, by giving it the end of file. */
  static hangUp(path: string): void {
    closeSync(openSync(path, constants.O_RDWR | constants.O_NONBLOCK));
  }
}
