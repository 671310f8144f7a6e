/**
 * Checks passwords for HAProxy, which would hash them on the threads that carry all traffic, and knows no apr1. HAProxy remembers the right ones.
 *
 * A question on the socket is the line `FILE CLIENT CREDENTIALS`, with the credentials in base64. The answer is a line with an HTTP status.
 */
import { once } from "node:events";
import { chmodSync, chownSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { Worker } from "node:worker_threads";
import type { PasswordFile } from "../../../api/generated/tswarm/v1/route_rules.js";
import { bundlePath } from "../../../host/installation.js";
import { FairQueue } from "./fair-queue.js";
import { usersOf } from "./users.js";

type Status = 200 | 401 | 429 | 503;

interface Check {
  readonly password: Uint8Array;
  readonly hash: string;
  readonly askedMs: number;
  readonly settle: (status: Status) => void;
}

const WAITING = { each: 16, all: 256 };
const MAX_CONNECTIONS = 2048;
const MAX_QUESTION_BYTES = 2048;
/** Less than the time for which HAProxy waits. */
const WAIT_LIMIT_MS = 20_000;
/** How long a file is kept that is no longer wanted. HAProxy's old worker asks for it until the reload is done. */
const KEEP_MS = 60_000;
/** A thread costs megabytes, and is needed only while somebody signs in. */
const IDLE_MS = 30_000;

export class PasswordChecker {
  /** Says why the last password could not be hashed. */
  problems: readonly string[] = [];
  readonly #files = new Map<string, { readonly hashes: ReadonlyMap<string, string>; readonly wantedMs: number }>();
  readonly #queue = new FairQueue<Check>(WAITING);
  /** A browser sends many requests at once, which then share one check. */
  readonly #pending = new Map<string, Promise<Status>>();
  #server: Server | undefined;
  #worker: Worker | undefined;
  #idle: NodeJS.Timeout | undefined;
  #isWorking = false;
  #isClosed = false;

  /** @param path in a folder in which HAProxy cannot write @param gid HAProxy's group, unless it has the caller's user */
  constructor(
    private readonly path: string,
    private readonly gid: number | undefined,
  ) {}

  /** To be called every few seconds. Until there is a file, nothing listens. */
  async serve(files: readonly PasswordFile[]): Promise<void> {
    const wantedMs = performance.now();
    for (const users of files.map(usersOf)) if (users) this.#files.set(users.id, { hashes: users.hashes, wantedMs });
    for (const [id, file] of this.#files) if (wantedMs - file.wantedMs > KEEP_MS) this.#files.delete(id);
    if (this.#files.size === 0) this.problems = [];
    else if (!this.#server?.listening && !this.#isClosed) await this.#listen();
  }

  close(): void {
    this.#isClosed = true;
    this.#server?.close();
    this.#endWorker();
  }

  async #listen(): Promise<void> {
    rmSync(this.path, { force: true });
    const server = createServer((socket) => this.#answer(socket)).unref();
    server.maxConnections = MAX_CONNECTIONS;
    this.#server = server.on("error", () => server.close());
    await once(server.listen({ path: this.path, backlog: MAX_CONNECTIONS }), "listening");
    if (this.gid !== undefined) chownSync(this.path, -1, this.gid);
    chmodSync(this.path, 0o660);
  }

  #answer(socket: Socket): void {
    let text = "";
    socket.unref().setTimeout(2 * WAIT_LIMIT_MS, () => socket.destroy());
    socket.on("error", () => socket.destroy());
    socket.setEncoding("latin1").on("data", async (chunk: string) => {
      text += chunk;
      if (text.length > MAX_QUESTION_BYTES) socket.destroy();
      else if (text.endsWith("\n")) socket.end(`${await this.#statusOf(text)}\n`);
    });
  }

  async #statusOf(question: string): Promise<Status> {
    const [file = "", client = "", encoded = ""] = question.trimEnd().split(" ");
    const hashes = this.#files.get(file)?.hashes;
    if (!hashes) return 503;
    const credentials = Buffer.from(encoded, "base64");
    const colon = credentials.indexOf(":");
    if (colon < 0) return 401;
    const hash = hashes.get(credentials.toString("utf8", 0, colon));
    // An unknown user takes as long as a known one.
    const [decoy = ""] = hashes.values();
    const key = `${file} ${encoded}`;
    let check = this.#pending.get(key);
    if (!check) {
      check = this.#enqueue(client, credentials.subarray(colon + 1), hash ?? decoy);
      this.#pending.set(key, check);
      void check.then(() => this.#pending.delete(key));
    }
    const status = await check;
    return status === 200 && hash === undefined ? 401 : status;
  }

  #enqueue(client: string, password: Uint8Array, hash: string): Promise<Status> {
    return new Promise((settle) => {
      // A copy, since a message would carry the whole pool that a small Buffer is part of.
      this.#queue
        .add(client, { password: Uint8Array.from(password), hash, askedMs: performance.now(), settle })
        ?.settle(429);
      if (!this.#isWorking) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    clearTimeout(this.#idle);
    for (let check = this.#queue.take(); check; check = this.#queue.take()) {
      const isLate = performance.now() - check.askedMs > WAIT_LIMIT_MS;
      check.settle(this.#isClosed ? 503 : isLate ? 429 : await this.#hash(check));
    }
    this.#idle = setTimeout(() => this.#endWorker(), IDLE_MS).unref();
    this.#isWorking = false;
  }

  async #hash({ password, hash }: Check): Promise<Status> {
    try {
      // The listener is for an error that comes while nobody waits.
      this.#worker ??= new Worker(bundlePath("password-hashes")).on("error", () => this.#endWorker());
      const answer = once(this.#worker, "message");
      this.#worker.unref();
      this.#worker.postMessage([password, hash]);
      const [isRight] = await answer;
      this.problems = [];
      return isRight === true ? 200 : 401;
    } catch (error) {
      this.problems = [`passwords cannot be checked: ${(error as Error).message}`];
      return 503;
    }
  }

  #endWorker(): void {
    void this.#worker?.terminate();
    this.#worker = undefined;
  }
}
