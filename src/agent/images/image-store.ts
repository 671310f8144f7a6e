/**
 * Pulls images onto the engine. Tasks that want the same image share one pull. The number of pulls at once is limited, independently of the
 * starts of tasks. When no pull advances for a while, they are aborted and count as failed.
 */

import { join } from "node:path";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { familiarText, parseImage, withDigest } from "../../model/images/image-reference.js";
import type { Reason } from "../../model/status/failure-reasons.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { PHRASE } from "../../model/status/sentences.js";
import type { OnProgress } from "../../model/status/task-report.js";
import { formatBytes } from "../../model/text/format.js";
import { Semaphore } from "../concurrency.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineError, ignoreGone, isStatus, NO_ANSWER } from "../engine/engine-error.js";
import type { ClusterImages } from "./cluster-images.js";
import type { CredentialHelpers } from "./credential-helpers.js";
import { EngineImages } from "./engine-images.js";
import { engineName } from "./engine-names.js";
import { withLogin } from "./logins.js";
import type { LoopbackAccess } from "./loopback-access.js";
import { PINNED_IMAGES, PinnedImages } from "./pinned-images.js";
import { pullFailure, pullReason } from "./pull-failure.js";
import { PullProgress } from "./pull-progress.js";
import { PullWatch } from "./pull-watch.js";

export interface ImageRequest {
  /** The image as the specification names it, such as "nginx:1.27@sha256:…". */
  readonly image: string;
  /** The credentials for the registry in the form of the X-Registry-Auth header; empty for none. */
  readonly auth: string;
  readonly policy: "always" | "missing" | "never";
  /** Whether the caller has just found the image by this name. */
  readonly isPresent?: boolean;
}

interface PullRequest extends ImageRequest {
  /** Whether the node has an image that will do. Such a pull waits neither for other pulls, nor long for the registry's first answer. */
  readonly isOptional: boolean;
}

/** Where the engine gets an image. */
interface PullSource {
  readonly repository: string;
  /** A tag or a digest. */
  readonly version: string;
  readonly auth: string;
  /** Ends the pull. */
  readonly failed?: AbortSignal;
}

interface ClusterSource {
  readonly images: Pick<ClusterImages, "openRegistry">;
  readonly access: LoopbackAccess;
}

interface Pull {
  readonly done: Promise<void>;
  readonly over: AbortController;
  readonly listeners: Set<OnProgress>;
}

/** The limit on concurrent pulls. They share the node's bandwidth, so more would only make each of them finish later. */
const MAX_CONCURRENT_PULLS = 3;
/** How long an optional pull waits for the registry's first answer. */
const OPTIONAL_ANSWER_MS = 10_000;
/** The engine begins its answer only when the manifest has had its turn. Until then, {@link PullWatch} judges the wait. */
const MAX_QUEUED_MS = 24 * 3_600_000;
/** The status of a failed pull, as a gateway would use it: the engine answers, but did not receive what it requested. */
const PULL_FAILED = 502;

export class ImageStore {
  readonly #client: EngineClient;
  readonly #log: Log;
  readonly #stalledMs: number;
  readonly #watch: PullWatch;
  readonly #pinned: PinnedImages;
  readonly #cluster: ClusterSource | undefined;
  readonly #helpers: CredentialHelpers | undefined;
  readonly #slots = new Semaphore(MAX_CONCURRENT_PULLS);
  readonly #pulls = new Map<string, Pull>();

  /**
   * Creates the store. The default stall timeout of a minute tolerates a slow registry, but frees the slot of a dead pull.
   * @param stalledMs after so long without data from the registry, a pull is aborted
   * @param stateDir the folder in which it remembers the digests of tags
   * @param after the timer of the time limits
   * @param cluster serves the images that the cluster keeps
   */
  constructor(
    client: EngineClient,
    log: Log,
    stalledMs = 60_000,
    stateDir?: string,
    after?: Clock["after"],
    cluster?: ClusterSource,
    helpers?: CredentialHelpers,
  ) {
    this.#helpers = helpers;
    this.#cluster = cluster;
    this.#client = client;
    this.#log = log;
    this.#stalledMs = stalledMs;
    this.#watch = new PullWatch(stalledMs, after);
    this.#pinned = new PinnedImages(stateDir && join(stateDir, PINNED_IMAGES), log);
  }

  /**
   * Resolves when the engine has the image. If it cannot be pulled, the engine's existing copy is used, or else the image that the node has by digest
   * for the same tag.
   * @param signal ends the wait, and aborts the pull unless others wait for the same image
   * @returns the name by which the engine finds the image
   * @throws EngineError, or the reason of the signal
   */
  async ensure(request: ImageRequest, signal: AbortSignal, progress: OnProgress): Promise<string> {
    const name = await this.#obtain(request, signal, progress);
    this.#pinned.add(request.image);
    return name;
  }

  /**
   * Returns the name by which the engine finds an image; undefined when it lacks the image. The containerd image store finds a digest by the name of its
   * repository only while some tag or pull stands for it, and otherwise as the image's id.
   * @throws EngineError
   */
  async find(image: string): Promise<string | undefined> {
    const name = engineName(image);
    if (await this.#isPresent(name)) return name;
    if (isClusterImage(image)) return undefined;
    const digest = parseImage(image)?.digest;
    return digest !== undefined && (await this.#isPresent(digest)) ? digest : undefined;
  }

  /**
   * Returns a tag with the newest digest that this node has used for it and still has: "app:1@sha256:…" for "app:1".
   * @throws EngineError
   */
  async lastPinned(image: string): Promise<string | undefined> {
    for (const digest of this.#pinned.digestsOf(image)) {
      const pinned = familiarText(withDigest(parseImage(image)!, digest));
      if (await this.find(pinned)) return pinned;
    }
    return undefined;
  }

  /** Makes a request to an image's registry with the first login that it accepts. @param stored the service's */
  withLogin<Result>(image: string, stored: string, request: (auth: string) => Promise<Result>): Promise<Result> {
    return withLogin(stored, request, () => this.#helpers?.loginFor(image));
  }

  async #obtain(request: ImageRequest, signal: AbortSignal, progress: OnProgress): Promise<string> {
    const { image, policy } = request;
    const present = request.isPresent ? engineName(image) : await this.find(image);
    // The content of a digest never changes.
    if (present && (policy !== "always" || image.includes("@"))) return present;
    const pinned = present ? undefined : await this.lastPinned(image);
    const spare = pinned ? await this.find(pinned) : present;
    // The policy is about registries. An image of the cluster has no other way onto the node.
    if (policy === "never" && !isClusterImage(image)) {
      if (spare) return spare;
      const advice = 'run "docker load" on the node, or update the service with --pull missing';
      throw imageError(`image ${image} is not on this node, and ${PHRASE.pullNever}; ${advice}`, "pull-never", 404);
    }
    try {
      await this.#joinPull({ ...request, isOptional: spare !== undefined && policy === "missing" }, signal, progress);
      return engineName(image);
    } catch (error) {
      if (!spare || signal.aborted) throw error;
      this.#log(`${(error as Error).message}: using ${pinned ?? "the local image"}`, "warning");
      return spare;
    }
  }

  async #isPresent(image: string): Promise<boolean> {
    return (await this.#client.image(image).then(() => true, ignoreGone)) ?? false;
  }

  async #joinPull(request: PullRequest, signal: AbortSignal, progress: OnProgress): Promise<void> {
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
        pull.over.abort(new EngineError(`the pull of ${request.image} was cancelled`, NO_ANSWER));
        if (this.#pulls.get(key) === pull) this.#pulls.delete(key);
      }
    }
  }

  #begin(key: string, request: PullRequest): Pull {
    const over = new AbortController();
    const listeners = new Set<OnProgress>();
    const reportProgress: OnProgress = (activity, amount) => {
      for (const listener of listeners) listener(activity, amount);
    };
    const [repository, version] = splitReference(request.image);
    const done = isClusterImage(request.image)
      ? this.#pullFromCluster(request, over, reportProgress)
      : this.withLogin(request.image, request.auth, (auth) =>
          this.#pullInSlot(request, { repository, version, auth }, over, reportProgress),
        );
    const pull = { done, over, listeners };
    this.#pulls.set(key, pull);
    const forget = () => {
      if (this.#pulls.get(key) === pull) this.#pulls.delete(key);
    };
    done.then(forget, forget);
    return pull;
  }

  /** Pulls through a registry that exists only for this pull, and replaces the name that the image has from there. */
  async #pullFromCluster(request: PullRequest, over: AbortController, report: OnProgress): Promise<void> {
    const { image } = request;
    const failure = (said: string, error?: Error) =>
      imageError(
        `image ${image} ${PHRASE.pullFailed}: ${said}`,
        refusalOf(error, "lost-image") ? "push-again" : "missing-image",
      );
    const digest = parseImage(image)?.digest;
    if (!digest)
      throw failure(
        `the cluster did not have the image when the service was updated; push the image with "tsctl image push", and update the service again`,
      );
    if (!this.#cluster) throw failure("this node has no connection to a cluster");
    report(`pulling ${image}`);
    const refusal = await this.#cluster.access.obtain();
    over.signal.throwIfAborted();
    if (refusal) throw failure(refusal);
    const registry = await this.#cluster.images.openRegistry(digest, over.signal).catch((error: Error) => {
      over.signal.throwIfAborted();
      throw failure(error.message, error);
    });
    const engine = new EngineImages(this.#client);
    const pulled = `${registry.repository}@${digest}`;
    try {
      await this.#pullInSlot(request, { ...registry, version: digest }, over, report);
    } catch (error) {
      const problem = over.signal.aborted ? undefined : registry.problem();
      throw problem === undefined ? error : failure(problem.message, problem);
    } finally {
      registry.close();
      // A pull may complete at the moment when its task gives it up.
      if (await engine.tag(pulled, image)) await engine.removeName(pulled);
    }
  }

  #pullInSlot(
    request: PullRequest,
    source: PullSource,
    over: AbortController,
    reportProgress: OnProgress,
  ): Promise<void> {
    const run = async () => {
      over.signal.throwIfAborted();
      await this.#pull(request, source, over, reportProgress);
    };
    return request.isOptional ? run() : this.#slots.run(run);
  }

  async #pull(
    { image, isOptional }: PullRequest,
    { repository, version, auth, failed }: PullSource,
    over: AbortController,
    reportProgress: OnProgress,
  ): Promise<void> {
    const stalledMs = this.#stalledMs;
    const progress = new PullProgress();
    const stalled = new AbortController();
    const watched = this.#watch.watch(
      (reason) => stalled.abort(new EngineError(reason, PULL_FAILED)),
      isOptional ? Math.min(OPTIONAL_ANSWER_MS, stalledMs) : undefined,
      isClusterImage(image),
    );
    try {
      const answer = await this.#client.stream({
        method: "POST",
        path: "/images/create",
        query: { fromImage: repository, tag: version },
        headers: auth === "" ? {} : { "x-registry-auth": auth },
        signal: AbortSignal.any([over.signal, stalled.signal, ...(failed ? [failed] : [])]),
        timeoutMs: MAX_QUEUED_MS,
      });
      answer.setEncoding("utf8");
      for await (const part of answer as AsyncIterable<string>) {
        const bytesBefore = progress.doneBytes;
        const hasAdvanced = progress.add(part);
        if (progress.error !== undefined) throw new EngineError(progress.error, PULL_FAILED);
        if (!hasAdvanced) continue;
        watched.advanced(progress.phase, progress.doneBytes > bytesBefore);
        reportProgress(`pulling ${image}`, howFar(progress));
      }
    } catch (thrown) {
      if (over.signal.aborted) throw over.signal.reason;
      const error = stalled.signal.aborted ? stalled.signal.reason : thrown;
      if (isStatus(error, NO_ANSWER)) throw error;
      if (error instanceof EngineError) throw imageError(pullFailure(image, error.message), pullReason(error.message));
      throw new EngineError(`pulling ${image} was interrupted: ${(error as Error).message}`, NO_ANSWER);
    } finally {
      watched.end();
    }
  }
}

function imageError(message: string, reason: Reason, status = PULL_FAILED): EngineError {
  return new EngineError(message, status, false, { reason });
}

function howFar({ phase, doneBytes, totalBytes }: PullProgress): string | undefined {
  if (phase === "queued") return "queued behind other pulls";
  return totalBytes > 0 ? `${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}` : undefined;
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
