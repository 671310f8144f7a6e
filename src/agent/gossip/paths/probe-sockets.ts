/** Sends probes from this node's sandboxes, and collects their answers. */
import { randomInt } from "node:crypto";
import { EchoSocket } from "../../../../netns/echo-socket.js";
import type { Log } from "../../../log/log.js";
import type { PathProbe, ProbeResults } from "./path-monitor.js";

/** A socket keeps its namespace alive, also one that was removed or replaced, so none is kept for longer than this. */
const MAX_AGE_MS = 2000;

export class ProbeSockets {
  readonly #namespaceOf: (sandboxId: string) => string;
  readonly #log: Log;
  readonly #open = new Map<string, { readonly socket: EchoSocket; readonly openedMs: number }>();
  /** All sockets have one id, so that an answer which is on its way while its socket is replaced is not taken for lost. */
  readonly #echoId = randomInt(0x10000);
  #failed = new Set<string>();

  /** @param namespaceOf returns the name of a sandbox's namespace */
  constructor(namespaceOf: (sandboxId: string) => string, log: Log) {
    this.#namespaceOf = namespaceOf;
    this.#log = log;
  }

  send({ sandboxId, address, token, sentMs }: PathProbe): void {
    this.#attempt(sandboxId, () => {
      if (!this.#open.has(sandboxId)) {
        const socket = new EchoSocket(this.#namespaceOf(sandboxId), 4, this.#echoId);
        this.#open.set(sandboxId, { socket, openedMs: sentMs });
      }
      this.#open.get(sandboxId)!.socket.send(address, token);
    });
  }

  /** Returns what has happened since the last call, without waiting. */
  collect(nowMs: number): ProbeResults {
    const tokens: number[] = [];
    for (const [sandboxId, { socket, openedMs }] of this.#open) {
      this.#attempt(sandboxId, () => {
        const replies = socket.read();
        tokens.push(...replies.tokens);
        if (replies.isOverrun) throw new Error("too many echo replies");
        if (nowMs - openedMs >= MAX_AGE_MS) this.#close(sandboxId);
      });
    }
    const failedSandboxIds = this.#failed;
    this.#failed = new Set();
    return { tokens, failedSandboxIds };
  }

  close(): void {
    for (const sandboxId of this.#open.keys()) this.#close(sandboxId);
  }

  /** A failure is no news: the sandbox is being created or removed, or the data plane reports and repairs it. */
  #attempt(sandboxId: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#log.debug?.(`cannot probe from sandbox ${sandboxId}: ${(error as Error).message}`);
      this.#failed.add(sandboxId);
      this.#close(sandboxId);
    }
  }

  #close(sandboxId: string): void {
    this.#open.get(sandboxId)?.socket.close();
    this.#open.delete(sandboxId);
  }
}
