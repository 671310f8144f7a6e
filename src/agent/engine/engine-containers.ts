/** Manages this node's containers on its engine, and waits for their changes. */

import type { Clock } from "../../async/clock.js";
import { NODE_LABEL, TASK_LABEL } from "../../model/labels/spec-labels.js";
import { UMASK_SINCE } from "../../model/umask.js";
import type { ContainerRuns } from "./container-runs.js";
import type { EngineClient } from "./engine-client.js";
import { EngineError, ignoreGone, isStatus, NO_ANSWER } from "./engine-error.js";
import type { ContainerDetails, ContainerSummary } from "./engine-types.js";
import type { EngineWatch } from "./engine-watch.js";
import { findTerminationCause, type TerminationCause } from "./termination-cause.js";

/** The timeout for creating, starting or removing a container, which may copy much data on a slow disk. */
const SLOW_TIMEOUT_MS = 600_000;
/** The retry interval for inspecting a container while its engine is unavailable. Every watched container retries, so it must not be much shorter. */
const RETRY_DELAY_MS = 1000;
/** How long to wait for a removal that another client has started. It can be short, because the caller retries. */
const REMOVAL_TIMEOUT_MS = 10_000;
const OTHER_PLATFORM = /platform \((.+?)\) does not match the detected host platform \((.+?)\)/;

export interface CreatedContainer {
  readonly id: string;
  /** Why the container may fail to run; undefined when the image was built for this node's platform. */
  readonly platformNote?: string | undefined;
  /** The engine's other warnings, such as of a limit that it has discarded. */
  readonly warnings?: readonly string[];
}

/**
 * Decides whether a container's state is the one that the caller waits for. A number means: inspect it again after so many milliseconds,
 * even if it has not changed.
 */
export type ContainerCondition = (container: ContainerDetails) => boolean | number;

export class EngineContainers {
  readonly runs: ContainerRuns;
  readonly #client: EngineClient;
  readonly #watch: EngineWatch;
  readonly #nodeId: string;
  readonly #clock: Clock;

  constructor(client: EngineClient, watch: EngineWatch, nodeId: string, clock: Clock, runs: ContainerRuns) {
    this.runs = runs;
    this.#client = client;
    this.#watch = watch;
    this.#nodeId = nodeId;
    this.#clock = clock;
  }

  /** Returns the ids of all tasks for which containers were created. */
  async tasks(): Promise<readonly string[]> {
    return tasksOf(await this.#list([]));
  }

  /** Returns the ids of the task's containers. There are several if the engine was slow to answer a creation; only the first was ever started. */
  async of(taskId: string): Promise<readonly string[]> {
    const found = await this.#list([`${TASK_LABEL}=${this.runs.firstTaskOf(taskId)}`]);
    const isNew = ({ State: state }: ContainerSummary) => Number(state === "created");
    return [...found].sort((a, b) => isNew(a) - isNew(b)).map(({ Id: id }) => id);
  }

  /** Creates a container. If something else already uses the name, the beginning of the node's id is added to it. */
  async create(taskId: string, name: string, config: object): Promise<CreatedContainer> {
    try {
      return await this.#create(name, config);
    } catch (error) {
      if (!isStatus(error, 409)) throw error;
      const owner = await this.#owner(name);
      return owner.taskId === taskId ? owner : this.#create(`${name}-${this.#nodeId.slice(0, 8)}`, config);
    }
  }

  /** Reads a container's state. @throws EngineError with status 404 when the container does not exist */
  async inspect(id: string): Promise<ContainerDetails> {
    return this.#client.json({ path: `/containers/${id}/json` });
  }

  async start(id: string): Promise<void> {
    await this.#client.json({ method: "POST", path: `/containers/${id}/start`, timeoutMs: SLOW_TIMEOUT_MS });
  }

  /** Gives a stopped container the name of the task that starts it again. If something else has that name, it is changed as by {@link create}. */
  async rename({ Id: id, Name: present }: ContainerDetails, name: string): Promise<void> {
    if (present.startsWith(`/${name}`)) return;
    const request = (to: string) =>
      ({ method: "POST", path: `/containers/${id}/rename`, query: { name: to } }) as const;
    if (await this.#requestIgnoring([409], request(name))) return;
    await this.#client.json(request(`${name}-${this.#nodeId.slice(0, 8)}`));
  }

  /** Stops a container with its own stop signal and grace period. */
  async stop(id: string): Promise<void> {
    await this.#requestIgnoring([404], { method: "POST", path: `/containers/${id}/stop`, timeoutMs: SLOW_TIMEOUT_MS });
  }

  /** Sends a signal to a container; does nothing when the container is not running or no longer exists. */
  async kill(id: string, signal: string): Promise<void> {
    await this.#requestIgnoring([404, 409], { method: "POST", path: `/containers/${id}/kill`, query: { signal } });
  }

  /** Removes a container, by default with its anonymous volumes. Resolves when the container no longer exists. */
  async remove(id: string, keepsVolumes = false): Promise<void> {
    const query = { v: keepsVolumes ? "0" : "1", force: "1" };
    const request = { method: "DELETE", path: `/containers/${id}`, query, timeoutMs: SLOW_TIMEOUT_MS } as const;
    if (await this.#requestIgnoring([404, 409], request)) return;
    // Somebody else is removing the container now, or has removed it already.
    const timeout = AbortSignal.timeout(REMOVAL_TIMEOUT_MS);
    await this.until(id, () => false, timeout).catch((error: unknown) => {
      if (timeout.aborted) throw new Error(`container ${id.slice(0, 12)} is still being removed`);
      if (!isStatus(error, 404)) throw error;
    });
  }

  /**
   * Inspects the container now and after each change until `condition` returns true, no matter how long its engine is unavailable in
   * between.
   * @returns the container's state that was accepted
   * @throws EngineError with status 404 when the container no longer exists, or the reason of the signal
   */
  async until(id: string, condition: ContainerCondition, signal: AbortSignal): Promise<ContainerDetails> {
    let hasChanged = false;
    let hasAnswered = true;
    let wake = () => {};
    const change = () => {
      hasChanged = true;
      wake();
    };
    const end = this.#watch.watch(id, change);
    signal.addEventListener("abort", change);
    try {
      for (;;) {
        signal.throwIfAborted();
        this.throwIfStopped();
        hasChanged = false;
        const found = await this.#inspectIfPossible(id);
        if (hasAnswered && !found) this.#watch.checkNow();
        hasAnswered = found !== undefined;
        const answer = found ? condition(found) : RETRY_DELAY_MS;
        if (found && answer === true) return found;
        const changed = new Promise<void>((resolve) => {
          wake = resolve;
        });
        if (hasChanged) continue;
        const cancellation = new AbortController();
        await Promise.race([
          changed,
          ...(answer === false ? [] : [this.#clock.pause(Number(answer), cancellation.signal)]),
        ]);
        cancellation.abort();
      }
    } finally {
      end();
      signal.removeEventListener("abort", change);
    }
  }

  /**
   * Whether the engine may have stopped its health checks: before Docker 23, an engine does not check the containers that it kept running
   * during a restart.
   */
  get mayForgetChecks(): boolean {
    const { state, keepsContainers } = this.#watch;
    return keepsContainers && state.kind === "available" && Number.parseInt(state.info.ServerVersion, 10) < 23;
  }

  /** Whether the engine is known to be down or to hang. */
  get isEngineAway(): boolean {
    return this.#watch.wasAsked && this.#watch.state.kind === "away";
  }

  /** See {@link EngineWatch.hasEndedAll}. */
  get hasEngineEndedAll(): boolean {
    return this.#watch.hasEndedAll;
  }

  /** See {@link EngineWatch.checked}. While the engine is well, that is once a minute. */
  engineChecked(signal: AbortSignal): Promise<void> {
    return this.#watch.checked(signal);
  }

  /** Ends a wait that has outlived its agent. @throws EngineError */
  throwIfStopped(): void {
    if (this.#watch.isStopped) throw new EngineError("the engine is no longer being watched", NO_ANSWER);
  }

  async whoEnded(container: ContainerDetails): Promise<TerminationCause> {
    return findTerminationCause(this.#client, this.#clock, container, this.#watch);
  }

  async #list(labels: readonly string[]): Promise<readonly ContainerSummary[]> {
    const filters = JSON.stringify({ label: [`${NODE_LABEL}=${this.#nodeId}`, ...labels] });
    return this.#client.json({ path: "/containers/json", query: { all: "1", filters } });
  }

  async #create(name: string, config: object): Promise<CreatedContainer> {
    type Answer = { readonly Id: string; readonly Warnings?: readonly string[] | null };
    const hasUmask = (config as { readonly HostConfig?: { readonly Umask?: number } }).HostConfig?.Umask !== undefined;
    const { Id: id, Warnings: warnings } = await this.#client.json<Answer>({
      method: "POST",
      path: "/containers/create",
      query: { name },
      body: config,
      // In an earlier version of the API, the engine would drop the umask in silence.
      ...(hasUmask && { needs: { version: UMASK_SINCE.api, what: "a umask" } }),
      timeoutMs: SLOW_TIMEOUT_MS,
    });
    const others = warnings?.filter((line) => !OTHER_PLATFORM.test(line));
    return { id, platformNote: platformNote(warnings ?? []), warnings: others };
  }

  /**
   * Finds the container that has a name.
   * @throws a temporary EngineError when the name is taken but the container does not exist yet, as while it is being created
   */
  async #owner(name: string): Promise<{ readonly id: string; readonly taskId: string | undefined }> {
    const found = await this.inspect(name).catch(ignoreGone);
    if (!found) throw new EngineError(`a container named ${name} is already being created`, NO_ANSWER);
    return { id: found.Id, taskId: found.Config.Labels?.[TASK_LABEL] };
  }

  /**
   * Inspects a container.
   * @returns undefined while the engine has a temporary problem
   */
  async #inspectIfPossible(id: string): Promise<ContainerDetails | undefined> {
    try {
      return await this.inspect(id);
    } catch (error) {
      if (error instanceof EngineError && error.isTemporary) return undefined;
      throw error;
    }
  }

  /** Sends a request. @returns false when the answer had one of these statuses */
  async #requestIgnoring(statuses: readonly number[], request: Parameters<EngineClient["json"]>[0]): Promise<boolean> {
    try {
      await this.#client.json(request);
      return true;
    } catch (error) {
      if (isStatus(error, ...statuses)) return false;
      throw error;
    }
  }
}

/** Finds the engine's warning that an image was built for another platform. It creates the container all the same, but few of them run. */
function platformNote(warnings: readonly string[]): string | undefined {
  const [, image, host] = warnings.map((line) => OTHER_PLATFORM.exec(line)).find((found) => found !== null) ?? [];
  return image && `its image was built for ${image}, and this node is ${host}`;
}

export function tasksOf(containers: readonly ContainerSummary[]): readonly string[] {
  return [...new Set(containers.flatMap(({ Labels: labels }) => labels?.[TASK_LABEL] ?? []))];
}
