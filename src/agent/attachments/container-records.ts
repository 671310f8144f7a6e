/**
 * The containers that this node attaches to networks, on disk. The folder is also where the OCI runtime asks for a network: the engine may
 * start a container before it answers anybody, and at that time a file is all that both sides can count on.
 *
 * For a container ID there are: `ID.json`, what is known of it; `ID.wanted`, made by the OCI runtime, which waits for the network; and the
 * agent's answer, `ID.granted`, or `ID.refused` with the reason why there will be none.
 */
import { existsSync, type FSWatcher, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, watch } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../async/attempt.js";
import { everyTick } from "../../async/shared-tick.js";
import { readStateFile, replaceStateFileSync } from "../state-file.js";
import type { AttachedContainer } from "./attached-container.js";

const RECORD = ".json";
const WANTED = ".wanted";
const GRANTED = ".granted";
const REFUSED = ".refused";
const ID = /^[0-9a-f]{64}$/;
/** The interval for polling the folder in case inotify drops an event. It is only a fallback, so a delay of seconds is acceptable. */
const POLL_INTERVAL_MS = 2000;

/** The lines of `ID.wanted` after the first, which is the process id of the OCI runtime. */
export interface NetworkRequest {
  /** The container's namespace, such as "net:[4026532000]". */
  readonly namespace: string;
  /** The engine's folder with the container's resolv.conf and hosts. */
  readonly folder: string;
  /** The task whose container it is; "" for a standalone container. */
  readonly taskId: string;
}

export class ContainerRecords {
  readonly #folder: string;
  readonly #containers = new Map<string, AttachedContainer>();
  #watcher: FSWatcher | undefined;
  #stopPolling: (() => void) | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    for (const id of this.#named(RECORD)) {
      const found = readStateFile(this.#path(id, RECORD), (text) => JSON.parse(text.toString()) as AttachedContainer);
      if (found?.id === id) this.#containers.set(id, found);
    }
  }

  get all(): readonly AttachedContainer[] {
    return [...this.#containers.values()];
  }

  get(id: string): AttachedContainer | undefined {
    return this.#containers.get(id);
  }

  save(container: AttachedContainer): void {
    replaceStateFileSync(this.#path(container.id, RECORD), `${JSON.stringify(container)}\n`);
    this.#containers.set(container.id, container);
  }

  delete(id: string): void {
    if (!this.#containers.delete(id)) return;
    for (const suffix of [RECORD, WANTED, GRANTED, REFUSED]) rmSync(this.#path(id, suffix), { force: true });
  }

  /** Calls the listener with each container that waits for its network, perhaps more than once. */
  watch(listener: (id: string) => void): void {
    const poll = () => {
      for (const id of this.#named(WANTED)) listener(id);
    };
    this.#watcher = watch(this.#folder, (_event, name) => {
      if (name?.endsWith(WANTED)) poll();
    }).on("error", () => {});
    this.#stopPolling = everyTick(POLL_INTERVAL_MS, poll);
    poll();
  }

  close(): void {
    this.#watcher?.close();
    this.#stopPolling?.();
  }

  /** Whether the OCI runtime still waits for this container's network. */
  isAwaited(id: string): boolean {
    const pid = Number.parseInt(attempt(() => readFileSync(this.#path(id, WANTED), "utf8")) ?? "", 10);
    return pid > 0 && existsSync(`/proc/${pid}`);
  }

  /** Reads what the OCI runtime asks for. @throws Error when it has given up */
  request(id: string): NetworkRequest {
    const [, namespace = "", folder = "", taskId = ""] = readFileSync(this.#path(id, WANTED), "utf8").split("\n");
    return { namespace, folder, taskId };
  }

  /** Tells the OCI runtime that the container has its networks. */
  grant(id: string): void {
    if (existsSync(this.#path(id, WANTED))) renameSync(this.#path(id, WANTED), this.#path(id, GRANTED));
  }

  /** Removes a request that was answered, or whose OCI runtime has ended. */
  answered(id: string): void {
    rmSync(this.#path(id, WANTED), { force: true });
  }

  /** Tells the OCI runtime that the container gets no network. @param reason goes into a JSON text of a shell script */
  refuse(id: string, reason: string): void {
    const line = reason.replaceAll(/["\\]/g, "'").replaceAll(/\p{Cc}+/gu, " ");
    replaceStateFileSync(this.#path(id, REFUSED), `${line}\n`);
    this.answered(id);
  }

  #named(suffix: string): readonly string[] {
    // The folder does not exist for a moment when an administrator clears the state folder.
    return (existsSync(this.#folder) ? readdirSync(this.#folder) : [])
      .filter((name) => name.endsWith(suffix))
      .map((name) => name.slice(0, -suffix.length))
      .filter((id) => ID.test(id));
  }

  #path(id: string, suffix: string): string {
    return join(this.#folder, `${id}${suffix}`);
  }
}
