/**
 * A FIFO whose write end the task's supervisor holds as long as it lives. It shows at once, without polling, that a task has ended, no
 * matter how it ended and which agent process started it: a later agent only has to open the FIFO.
 */
import { closeSync, constants, openSync, readSync } from "node:fs";
import { Socket } from "node:net";
import { unlessMissing } from "../../../host/missing-file.js";

export class Lifeline {
  /** Resolves when nothing holds the write end any more. */
  readonly ended: Promise<void>;
  /** Resolves when the supervisor reports that the command is running; never if the supervisor ends before that. */
  readonly started: Promise<void>;
  readonly #socket: Socket;
  #released = false;
  #hasEnded = false;

  private constructor(fd: number) {
    this.#socket = new Socket({ fd, readable: true, writable: false });
    this.started = new Promise((resolve) => this.#socket.once("data", () => resolve()));
    this.ended = new Promise((resolve, reject) => {
      this.#socket.once("error", reject);
      this.#socket.once("close", () => {
        if (this.#released) return;
        this.#hasEnded = true;
        resolve();
      });
    });
    this.#socket.resume();
  }

  /** Whether {@link ended} has resolved. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Stops watching; {@link ended} then never resolves. */
  release(): void {
    this.#released = true;
    this.#socket.destroy();
  }

  /** Whether any process holds the write end now. */
  static isHeld(path: string): boolean {
    const fd = openUnlessGone(path);
    if (fd === undefined) return false;
    try {
      return isHeld(fd);
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Opens the lifeline of a running task.
   * @returns undefined when no process holds the write end, or the FIFO does not exist: the task is not running
   */
  static attach(path: string): Lifeline | undefined {
    const fd = openUnlessGone(path);
    if (fd === undefined) return undefined;
    if (isHeld(fd)) return new Lifeline(fd);
    closeSync(fd);
    return undefined;
  }

  /**
   * Opens both ends of the FIFO.
   * @returns the end to watch, and a file descriptor of the other one for the supervisor, which the caller closes
   */
  static create(path: string): { readonly lifeline: Lifeline; readonly fd: number } {
    const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    try {
      return { lifeline: new Lifeline(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)), fd };
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }
}

function openUnlessGone(path: string): number | undefined {
  return unlessMissing(() => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK));
}

/** Whether a FIFO has a writer: without one, reading returns the end of file, and with a silent one, EAGAIN. */
function isHeld(fd: number): boolean {
  try {
    return readSync(fd, Buffer.alloc(1)) > 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return true;
    throw error;
  }
}
