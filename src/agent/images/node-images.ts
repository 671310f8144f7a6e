/**
 * Records which images this node pulls, and removes those that nothing needs when the disk fills up. A task that is about to start is safe: no removal
 * begins for an image that a task of this node names, and a task looks for its image only after the removal that is under way.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type NamedImage, NodeImage_State as State } from "../../api/generated/tswarm/v1/images.js";
import type { Clock } from "../../async/clock.js";
import { abortable } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { imageKey } from "../../model/images/image-key.js";
import { parseImage, shortReference } from "../../model/images/image-reference.js";
import { taskImages } from "../../model/images/service-images.js";
import type { OnProgress } from "../../model/status/task-report.js";
import { Semaphore } from "../concurrency.js";
import { EngineError } from "../engine/engine-error.js";
import type { EngineInfo } from "../engine/engine-types.js";
import type { EngineImage, EngineImages, ImageUse } from "./engine-images.js";
import { isLoopbackName } from "./engine-names.js";
import { imageFolder, usedPercent } from "./image-disk.js";
import { type AssessedImage, assessImages, keysById, keysOf, removableImages } from "./image-states.js";
import type { ImageRequest, ImageStore } from "./image-store.js";
import { PulledImages } from "./pulled-images.js";
import type { ImageThresholds } from "./thresholds.js";

/** What the clean-up needs to know from the rest of the agent. */
export interface ImageCleanUp {
  readonly thresholds: ImageThresholds;
  /** Returns the tasks of this node, including those that have ended. */
  tasks(): readonly Task[];
  /** Asks the managers which of the images a service names. @throws Error when they do not say */
  listNamed(keys: readonly string[]): Promise<readonly NamedImage[]>;
}

export interface NodeImagesOptions extends ImageCleanUp {
  readonly stateDir: string;
  readonly store: Pick<ImageStore, "ensure">;
  readonly engine: EngineImages;
  /** Returns the engine's description; undefined while it is away. */
  info(): EngineInfo | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export interface ImageSurvey {
  readonly images: readonly AssessedImage[];
  /** Why the managers could not be asked; undefined when they have answered. */
  readonly problem: string | undefined;
}

export interface ImageRemoval {
  readonly removed: readonly AssessedImage[];
  readonly problems: readonly string[];
}

/** How often the disk is measured, besides after each pull. */
const CHECK_INTERVAL_MS = 60_000;
/** Every so many checks, images that somebody else has removed are dropped from the record, and the times of use are written. */
const CHECKS_PER_UPKEEP = 60;
const DISK_FULL = /no space left on device|disk quota exceeded/i;

export class NodeImages {
  readonly #options: NodeImagesOptions;
  readonly #pulled: PulledImages;
  readonly #passes = new Semaphore(1);
  readonly #stop = new AbortController();
  /** The image that is being removed, and a promise that resolves when that is over. */
  #removal: { readonly keys: readonly string[]; readonly over: Promise<unknown> } | undefined;
  /** Ends the pause before the next check. */
  #wake = new AbortController();
  #lastWarning = "";

  constructor(options: NodeImagesOptions) {
    this.#options = options;
    this.#pulled = new PulledImages(options.stateDir, options.log);
  }

  start(): void {
    void this.#run();
  }

  /** Begins no further removal, and writes the record. */
  async stop(): Promise<void> {
    this.#stop.abort();
    this.#wake.abort();
    await this.#pulled.save();
  }

  /** Does the same as {@link ImageStore.ensure}. A pull that finds the disk full is repeated once, after all unused images were removed. */
  async ensure(request: ImageRequest, signal: AbortSignal, progress: OnProgress): Promise<string> {
    try {
      return await this.#ensureAndRecord(request, signal, progress);
    } catch (error) {
      if (!(error instanceof EngineError && DISK_FULL.test(error.message)) || !this.#isEnabled) throw error;
      progress(`removing unused images to make room for ${request.image}`);
      await abortable(this.#cleanUp(`the disk was full while pulling ${request.image}`), signal);
      return this.#ensureAndRecord(request, signal, progress);
    }
  }

  /** Records that tasks use these images now, without asking the engine. */
  touch(images: readonly string[]): void {
    const used = new Set(images.map((image) => imageKey(image)));
    for (const [id, { names }] of this.#pulled.all) {
      if (keysOf({ id, names }).some((key) => used.has(key))) this.#pulled.touch(id, this.#options.clock.now());
    }
  }

  /** Lists the engine's images with their states. @throws EngineError */
  async survey(): Promise<ImageSurvey> {
    const images = await this.#list();
    const uses = await this.#options.engine.uses();
    let problem: string | undefined;
    const pulled = new Map(this.#pulled.all);
    const keys = new Set([...keysById({ images, pulled }).values()].flat());
    const named = await this.#options.listNamed([...keys]).catch((error: Error) => {
      problem = `cannot get the images of services from the managers: ${error.message}`;
      return undefined;
    });
    const facts = { images, uses: [...uses, ...this.#taskUses()], pulled, named };
    return { images: assessImages(facts), problem };
  }

  /**
   * Removes unused images, the least recently used first.
   * @param isEnough is asked before each removal; by default all are removed
   * @throws EngineError
   */
  prune(isDryRun: boolean, isEnough: () => Promise<boolean> = async () => false): Promise<ImageRemoval> {
    return this.#passes.run(async () => {
      const { images, problem } = await this.survey();
      const problems = problem !== undefined && images.some(({ state }) => state === State.UNKNOWN) ? [problem] : [];
      if (isDryRun) return { removed: removableImages(images), problems };
      const removed: AssessedImage[] = [];
      for (const image of removableImages(images)) {
        if (this.#stop.signal.aborted || (await isEnough())) break;
        try {
          if (await this.#remove(image)) removed.push(image);
        } catch (error) {
          if (!(error instanceof EngineError)) throw error;
          problems.push(`image ${nameOf(image)} was not removed: ${error.message}`);
          if (error.isTemporary) break;
        }
      }
      await this.#pulled.save();
      return { removed, problems };
    });
  }

  get #isEnabled(): boolean {
    return this.#options.thresholds.highPercent < 100;
  }

  async #ensureAndRecord(request: ImageRequest, signal: AbortSignal, progress: OnProgress): Promise<string> {
    const { engine, store, clock } = this.#options;
    if (this.#removal?.keys.includes(imageKey(request.image))) await abortable(this.#removal.over, signal);
    const before = await engine.find(request.image);
    if (before) this.#pulled.touch(before.id, clock.now());
    const isPinned = parseImage(request.image)?.digest !== undefined;
    // Only a pull gives an image its name in the cluster. So that name is ours even if the image was built here, or the last agent did not record it.
    const isOurs = isPinned && isClusterImage(request.image);
    const mayPull = isOurs
      ? !before || !this.#pulled.all.has(before.id)
      : request.policy !== "never" && (!before || (request.policy === "always" && !isPinned));
    if (!mayPull) return store.ensure({ ...request, isPresent: before !== undefined }, signal, progress);
    // A pull may only give another name to an image that is there, and that image does not become ours.
    const known = await (isOurs ? Promise.resolve([]) : engine.list()).catch((error: Error) => {
      this.#warn(
        `cannot record that tswarm pulls ${request.image}: ${error.message}; the pull continues, but tswarm will not remove the image when it becomes unused`,
      );
    });
    if (!known) return store.ensure(request, signal, progress);
    try {
      return await store.ensure(request, signal, progress);
    } finally {
      // A pull may complete at the moment when its task gives it up.
      await this.#record(request.image, known).catch((error: Error) =>
        this.#warn(`cannot record the pull of ${request.image}: ${error.message}`),
      );
    }
  }

  /** Records an image after a pull. @param known the images that were there before */
  async #record(reference: string, known: readonly EngineImage[]): Promise<void> {
    const image = await this.#options.engine.find(reference);
    const before = known.find(({ id }) => id === image?.id);
    if (!image || (before && !this.#pulled.all.has(image.id))) return;
    const names = pulledNames(image, reference).filter((name) => !before?.names.includes(name));
    this.#pulled.add(image.id, { reference, names, usedMs: this.#options.clock.now() });
    await this.#pulled.save();
    this.#wake.abort();
  }

  /** Lists the images, and drops those that are gone from the record. */
  async #list(): Promise<readonly EngineImage[]> {
    const recorded = new Map(this.#pulled.all);
    const images = await this.#options.engine.list();
    for (const { id } of images) recorded.delete(id);
    // A record that has changed meanwhile belongs to a new pull.
    for (const [id, record] of recorded) if (this.#pulled.all.get(id) === record) this.#pulled.forget(id);
    return images;
  }

  /** Removes an image unless a task has come to need it. @returns whether it is gone */
  async #remove(image: AssessedImage): Promise<boolean> {
    const { keys } = image;
    if (this.#taskUses().some((use) => keys.includes(imageKey(use.image)))) return false;
    const removal = this.#options.engine.remove(image);
    this.#removal = { keys, over: Promise.allSettled([removal]) };
    const isGone = await removal.finally(() => {
      this.#removal = undefined;
    });
    if (isGone) this.#pulled.forget(image.id);
    return isGone;
  }

  #taskUses(): readonly ImageUse[] {
    return this.#options.tasks().flatMap(({ spec, status }) => {
      const hasEnded = (status?.state ?? TaskState.NEW) > TaskState.RUNNING;
      return taskImages(spec).map((image) => ({ image, hasEnded }));
    });
  }

  async #run(): Promise<void> {
    for (let checks = 1; ; checks++) {
      await this.#options.clock.pause(CHECK_INTERVAL_MS, this.#wake.signal);
      if (this.#stop.signal.aborted) return;
      this.#wake = new AbortController();
      await this.#check(checks % CHECKS_PER_UPKEEP === 0).catch((error: Error) =>
        this.#warn(`image cleanup failed: ${error.message}`),
      );
    }
  }

  async #check(isUpkeep: boolean): Promise<void> {
    const { highPercent, lowPercent } = this.#options.thresholds;
    const info = this.#options.info();
    if (!info || this.#pulled.all.size === 0) return;
    this.#touchUsed();
    if (isUpkeep) {
      await this.#list();
      await this.#pulled.save();
    }
    if (!this.#isEnabled) return;
    const folder = imageFolder(info);
    const used = await usedPercent(folder);
    if (used < highPercent) {
      this.#lastWarning = "";
      return;
    }
    const isEnough = async () => (await usedPercent(folder)) <= lowPercent;
    const problem = await this.#cleanUp(`the disk of ${folder} was ${Math.floor(used)} % full`, isEnough);
    if (problem || (await usedPercent(folder)) < highPercent) return;
    this.#warn(
      `the disk of ${folder} is more than ${highPercent} % full, and no image can be removed; to see why the images are kept, run "tsctl image ls"`,
    );
  }

  /** Removes images, and logs the outcome. @returns whether there was a problem */
  async #cleanUp(reason: string, isEnough?: () => Promise<boolean>): Promise<boolean> {
    const { removed, problems } = await this.prune(false, isEnough);
    if (removed.length > 0) this.#options.log(`${reason}: removed ${removed.map(nameOf).join(", ")}`);
    if (problems.length > 0) this.#warn(`image cleanup failed: ${problems[0]}`);
    return problems.length > 0;
  }

  /** An image counts as used for as long as a task runs it, not only when the task starts. */
  #touchUsed(): void {
    const running = this.#taskUses().filter(({ hasEnded }) => !hasEnded);
    this.touch(running.map(({ image }) => image));
  }

  /** Logs a warning, unless it is the same as the last one. */
  #warn(text: string): void {
    if (text !== this.#lastWarning && !this.#stop.signal.aborted) this.#options.log(text, "warning");
    this.#lastWarning = text;
  }
}

/** Returns the names that a pull gives an image: the reference, and for a tag also the digests in its repository. */
function pulledNames({ names }: EngineImage, reference: string): readonly string[] {
  const wanted = parseImage(reference);
  return names.filter((name) => {
    const parsed = parseImage(name)!;
    if (isLoopbackName(parsed)) return true;
    const { domain, path, digest } = parsed;
    const isSameRepository = domain === wanted?.domain && path === wanted.path;
    return isSameRepository && (digest !== undefined || imageKey(name) === imageKey(reference));
  });
}

function nameOf({ id, shownNames }: AssessedImage): string {
  return shortReference(shownNames[0] ?? id);
}
