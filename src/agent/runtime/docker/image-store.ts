/**
 * Pulls images onto the engine. Tasks that want the same image share one pull. The number of pulls at once is limited, independently of the
 * starts of tasks. A pull that receives nothing for a while is aborted and counts as failed.
 */

import { formatBytes } from "../../../api/format.js";
import type { Log } from "../../../api/log/log.js";
import { Semaphore } from "../../concurrency.js";
import type { EngineClient } from "./engine-client.js";
import { EngineError, isStatus, NO_ANSWER } from "./engine-error.js";
import { pullFailure } from "./pull-failure.js";
import { PullProgress } from "./pull-progress.js";

export interface ImageRequest {
  /** The image as the specification names it, such as "nginx:1.27@sha256:…". */
  readonly image: string;
  /** The credentials for the registry in the form of the X-Registry-Auth header; empty for none. */
  readonly auth: string;
  readonly policy: "always" | "missing" | "never";
}

interface Pull {
  readonly done: Promise<void>;
  readonly over: AbortController;
  readonly listeners: Set<(text: string) => void>;
}

/** The limit on concurrent pulls. They share the node's bandwidth, so more would only make each of them finish later. */
const MAX_CONCURRENT_PULLS = 3;
/** The status of a failed pull, as a gateway would use it: the engine answers, but did not receive what it requested. */
const PULL_FAILED = 502;

export class ImageStore {
  readonly #client: EngineClient;
  readonly #log: Log;
  readonly #stalledMs: number;
  readonly #slots = new Semaphore(MAX_CONCURRENT_PULLS);
  readonly #pulls = new Map<string, Pull>();

  /**
   * Creates the store. The default stall timeout of a minute tolerates a slow registry, but frees the slot of a dead pull.
   * @param stalledMs after so long without data from the registry, a pull is aborted
   */
  constructor(client: EngineClient, log: Log, stalledMs = 60_000) {
    this.#client = client;
    this.#log = log;
    this.#stalledMs = stalledMs;
  }

  /**
   * Resolves when the engine has the image. If it cannot be pulled, the engine's existing copy is used.
   * @param signal ends the wait, and aborts the pull unless others wait for the same image
   * @throws EngineError, or the reason of the signal
   */
  async ensure(request: ImageRequest, signal: AbortSignal, progress: (text: string) => void): Promise<void> {
    const isPresent = await this.#isPresent(request.image);
    if (isPresent && request.policy !== "always") return;
    if (request.policy === "never") {
      throw new EngineError(
        `image ${request.image} is not on this node, and is never pulled: "docker load" it there, or update the service with --pull missing`,
        404,
      );
    }
    try {
      await this.#joinPull(request, signal, progress);
    } catch (error) {
      if (!isPresent || signal.aborted) throw error;
      this.#log(`${(error as Error).message}: what this node has of it is used`, "warning");
    }
  }

  async #isPresent(image: string): Promise<boolean> {
    try {
      await this.#client.json({ path: `/images/${encodeURI(image)}/json` });
      return true;
    } catch (error) {
      if (isStatus(error, 404)) return false;
      throw error;
    }
  }

  async #joinPull(request: ImageRequest, signal: AbortSignal, progress: (text: string) => void): Promise<void> {
    signal.throwIfAborted();
    const key = `${request.image} ${request.auth}`;
    const pull = this.#pulls.get(key) ?? this.#begin(key, request);
    pull.listeners.add(progress);
    let leave = () => {};
    const left = new Promise<never>((_resolve, reject) => {
      leave = () => reject(signal.reason);
      signal.addEventListener("abort", leave, { once: true });
    });
    try {
      await Promise.race([pull.done, left]);
    } finally {
      signal.removeEventListener("abort", leave);
      pull.listeners.delete(progress);
      if (pull.listeners.size === 0) {
        pull.over.abort(new EngineError(`the pull of ${request.image} is not wanted any more`, NO_ANSWER));
        if (this.#pulls.get(key) === pull) this.#pulls.delete(key);
      }
    }
  }

  #begin(key: string, request: ImageRequest): Pull {
    const over = new AbortController();
    const listeners = new Set<(text: string) => void>();
    const reportProgress = (text: string) => {
      for (const listener of listeners) listener(text);
    };
    const done = this.#slots.run(async () => {
      over.signal.throwIfAborted();
      await this.#pull(request, over, reportProgress);
    });
    const pull = { done, over, listeners };
    this.#pulls.set(key, pull);
    const forget = () => {
      if (this.#pulls.get(key) === pull) this.#pulls.delete(key);
    };
    done.then(forget, forget);
    return pull;
  }

  async #pull(
    { image, auth }: ImageRequest,
    over: AbortController,
    reportProgress: (text: string) => void,
  ): Promise<void> {
    const stalledMs = this.#stalledMs;
    const [name, tag] = splitReference(image);
    const progress = new PullProgress();
    const stalled = new AbortController();
    const stall = () => stalled.abort(new EngineError(`nothing came for ${stalledMs / 1000} seconds`, PULL_FAILED));
    const stallTimer = setTimeout(stall, stalledMs);
    try {
      const answer = await this.#client.stream({
        method: "POST",
        path: "/images/create",
        query: { fromImage: name, tag },
        headers: auth === "" ? {} : { "x-registry-auth": auth },
        signal: AbortSignal.any([over.signal, stalled.signal]),
        timeoutMs: 2 * stalledMs,
      });
      answer.setEncoding("utf8");
      for await (const part of answer as AsyncIterable<string>) {
        stallTimer.refresh();
        progress.add(part);
        if (progress.error !== undefined) throw new EngineError(progress.error, PULL_FAILED);
        const { doneBytes, totalBytes } = progress;
        const howFar = totalBytes > 0 ? `: ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}` : "";
        reportProgress(`pulling ${image}${howFar}`);
      }
    } catch (thrown) {
      if (over.signal.aborted) throw over.signal.reason;
      const error = stalled.signal.aborted ? stalled.signal.reason : thrown;
      if (isStatus(error, NO_ANSWER)) throw error;
      if (error instanceof EngineError) throw new EngineError(pullFailure(image, error.message), PULL_FAILED);
      throw new EngineError(`pulling ${image} broke off: ${(error as Error).message}`, NO_ANSWER);
    } finally {
      clearTimeout(stallTimer);
    }
  }
}

/**
 * Splits an image reference, because the engine takes its name and tag separately. A digest takes the place of the tag, which means nothing
 * beside a digest.
 */
function splitReference(image: string): readonly [name: string, tag: string] {
  const [named = "", digest] = image.split("@");
  const colon = named.lastIndexOf(":");
  const hasTag = colon > named.lastIndexOf("/");
  const name = hasTag ? named.slice(0, colon) : named;
  return [name, digest ?? (hasTag ? named.slice(colon + 1) : "latest")];
}
