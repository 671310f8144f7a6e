/** Receives the reports of the scripts beside a command, through a FIFO that they hold open as long as they live. See exec-scripts.ts. */
import { closeSync, constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { createInterface } from "node:readline";
import { mkfifo } from "../../../../../native-bindings/libc.js";
import { Timeout } from "../../../../async/timeout.js";

export interface StartedCommand {
  /** The process id, on the host, of the shell that waits for the command. */
  readonly attendant: number;
  /** The command's process id in the task's PID namespace. */
  readonly pid: number;
}

export class Reports {
  /** Resolves with undefined when the command was never started. */
  readonly started: Promise<StartedCommand | undefined>;
  /** Resolves with the exit status, or with undefined when the scripts ended without reporting one. */
  readonly exit: Promise<number | undefined>;
  readonly #socket: Socket;
  #held: number | undefined;

  /** Creates the FIFO, and opens it for reading. */
  constructor(path: string) {
    mkfifo(path, 0o600);
    this.#held = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#socket = new Socket({ fd, writable: false });
    let resolveStarted: (command: StartedCommand | undefined) => void = () => {};
    this.started = new Promise((resolve) => {
      resolveStarted = resolve;
    });
    this.exit = new Promise((resolve) => {
      const lines = createInterface({ input: this.#socket });
      lines.on("line", (line) => {
        const [word, ...numbers] = line.split(" ");
        // The scripts hold the FIFO now, so from now on its end of file means that they have ended.
        this.#release();
        if (word === "started") resolveStarted({ attendant: Number(numbers[0]), pid: Number(numbers[1]) });
        if (word === "exit") resolve(Number(numbers[0]));
      });
      lines.on("close", () => {
        resolveStarted(undefined);
        resolve(undefined);
      });
    });
    this.#socket.on("error", () => this.#socket.destroy());
  }

  /** Waits for the start. @returns the same as `started`, or "late" after the timeout */
  async startedWithin(ms: number): Promise<StartedCommand | undefined | "late"> {
    const timeout = new Timeout(ms);
    const outcome = await Promise.race([this.started, timeout.expired.then(() => "late" as const)]);
    timeout.cancel();
    return outcome;
  }

  close(): void {
    this.#release();
    this.#socket.destroy();
  }

  #release(): void {
    if (this.#held !== undefined) closeSync(this.#held);
    this.#held = undefined;
  }
}
