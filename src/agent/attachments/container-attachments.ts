/**
 * Attaches containers that users start with `docker run` to networks of the cluster. Each running one has an attachment: a task without a program, to
 * which the managers give addresses, and for which the node prepares a sandbox as for any other task. The OCI runtime asks for it whenever the engine
 * starts the container, and puts the container into it.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../api/log/log.js";
import type { PublishedPort } from "../network/local-task.js";
import { TaskError } from "../runtime/contract.js";
import type { EngineContainers } from "../runtime/docker/engine-containers.js";
import { EngineError, isStatus } from "../runtime/docker/engine-error.js";
import { backOffMs, type Clock } from "../worker/clock.js";
import type { TaskNetwork } from "../worker/sandbox-lifecycle.js";
import {
  type AttachedContainer,
  AttachmentRequestError,
  attachedContainer,
  type CreatedDetails,
  containerOfAttachment,
  type RequestedNetworks,
  taskOfContainer,
} from "./attached-container.js";
import { type AttachmentCalls, AttachmentError } from "./attachment-calls.js";
import { AttachmentExecutor } from "./attachment-executor.js";
import type { ContainerRecords } from "./container-records.js";
import { freePort, isTaken, type TakenPorts } from "./node-ports.js";

export interface ContainerAttachmentsOptions {
  readonly records: ContainerRecords;
  readonly runDir: string;
  readonly containers: EngineContainers;
  readonly calls: AttachmentCalls;
  readonly network: Pick<TaskNetwork, "connect">;
  /** Returns the tasks of this node. */
  readonly tasks: () => readonly Task[];
  readonly takenPorts: () => TakenPorts;
  /** An address of this node that containers reach. */
  readonly nodeAddress: string;
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: Log;
}

export interface ListedContainer {
  readonly container: AttachedContainer;
  /** The task that holds its networks; undefined while it does not run. */
  readonly task: Task | undefined;
}

/**
 * The time limit of a start, which is a little shorter than the OCI runtime's. It exceeds a minute, because the allocator quarantines released
 * addresses for that long.
 */
const START_TIMEOUT_MS = 80_000;
/** The retry limit for a request that the engine cannot serve yet. With the backoff this covers more than a minute, enough for an engine to start. */
const MAX_RETRIES = 20;

export class ContainerAttachments {
  /** Runs the tasks that are attachments. */
  readonly executor: AttachmentExecutor;
  readonly #options: ContainerAttachmentsOptions;
  /** The starts that are under way by container id, each with a function that ends its wait, with the reason if there will be no network. */
  readonly #starts = new Map<string, (failure?: string) => void>();
  /** The ids of attachments that are being removed from the cluster. */
  readonly #detaching = new Set<string>();
  readonly #stopped = new AbortController();

  constructor(options: ContainerAttachmentsOptions) {
    this.#options = options;
    const { records, runDir, containers, clock } = options;
    const onHeld = (id: string) => this.#starts.get(id)?.();
    this.executor = new AttachmentExecutor({ records, runDir, containers, clock, onHeld });
  }

  /** Must be called once the tasks of an earlier agent are known. */
  start(): void {
    this.#options.records.watch((id) => this.#handleRequest(id));
    this.tasksChanged();
    void this.#forgetRemoved();
  }

  stop(): void {
    this.#stopped.abort();
    this.#options.records.close();
  }

  /**
   * Sets the networks that a container is attached to from its next start on. @throws AttachmentRequestError for a request that cannot be met, EngineError
   */
  async setNetworks(containerId: string, requested: RequestedNetworks): Promise<void> {
    const { containers, records, nodeAddress, takenPorts } = this.#options;
    const details = (await containers.inspect(containerId)) as CreatedDetails;
    if (details.State.Running) {
      throw new AttachmentRequestError(
        "a running container keeps its networks of the cluster: stop it first, and start it again",
      );
    }
    const known = takenPorts();
    const others = records.all.filter(({ id }) => id !== details.Id).flatMap(({ ports }) => ports);
    const taken = { ...known, published: [...known.published, ...others] };
    const choose = (protocol: "tcp" | "udp" | "sctp", first: number, last: number): number => {
      const port = freePort(taken, protocol, first, last);
      if (port === undefined) throw new AttachmentRequestError("all ports that this container may publish are in use");
      taken.published.push({ protocol, publishedPort: port });
      return port;
    };
    records.save(attachedContainer(details, requested, nodeAddress, choose));
  }

  /** Returns an attachment's task as the network is to see it, with the names of its container. @throws TaskError */
  described(task: Task): Task {
    const id = containerOfAttachment(task);
    if (id === undefined) return task;
    const container = this.#options.records.get(id);
    if (!container) throw new TaskError(`container ${id.slice(0, 12)} is not on this node any more`, true);
    return taskOfContainer(task, container);
  }

  /** Returns the node's ports of an attachment's container; undefined for other tasks. */
  portsOf(task: Task): readonly PublishedPort[] | undefined {
    return this.#options.records.get(containerOfAttachment(task) ?? "")?.ports;
  }

  list(): readonly ListedContainer[] {
    const { records, tasks } = this.#options;
    const byId = new Map(tasks().map((task) => [task.id, task]));
    return records.all.map((container) => ({
      container,
      task: byId.get(this.executor.held(container.id)?.task.id ?? ""),
    }));
  }

  /** Must be called when a container was removed from the engine. */
  removed(containerId: string): void {
    this.#options.records.delete(containerId);
  }

  /** Must be called when tasks of this node have changed, so that attachments which have ended are removed from the cluster. */
  tasksChanged(): void {
    const cancellation = this.#options
      .tasks()
      .filter((task) => containerOfAttachment(task) !== undefined && isTerminal(task))
      .filter(({ id }) => !this.#detaching.has(id));
    for (const task of cancellation) {
      const { id, status } = task;
      this.#detaching.add(id);
      if (status?.err) this.#starts.get(containerOfAttachment(task)!)?.(status.err);
      void this.#detach(id).finally(() => this.#detaching.delete(id));
    }
  }

  /** Handles a request of the OCI runtime for a container's networks, which may date from a time when no agent ran. */
  #handleRequest(id: string): void {
    const { records, log } = this.#options;
    if (this.#starts.has(id)) return;
    if (!records.isAwaited(id)) {
      void this.#startLate(id);
      return;
    }
    this.#starts.set(id, () => {});
    this.#attach(id)
      .catch((error: Error) => log(`container ${id.slice(0, 12)} gets no answer: ${error.message}`, "warning"))
      .finally(() => this.#starts.delete(id));
  }

  async #attach(id: string): Promise<void> {
    const { records, network, clock } = this.#options;
    const cancellation = new AbortController();
    const outcome = new Promise<string | undefined>((resolve) => this.#starts.set(id, resolve));
    try {
      const container = records.get(id);
      if (!container) throw new AttachmentRequestError("the networks of this container are not known any more");
      this.#checkPorts(container);
      const held = this.executor.held(id);
      if (held) {
        const sandbox = await network.connect(held.task);
        records.answered(id);
        await held.join(sandbox);
        return;
      }
      const timeout = clock.pause(START_TIMEOUT_MS, cancellation.signal).then(() => timeoutMessage(container));
      const attachment = this.#requestAttachment(container, cancellation.signal);
      // An attachment that its container did not get would only hold addresses.
      const failure = await Promise.race([outcome, timeout, attachment.then(() => outcome)]);
      if (failure === undefined) return;
      void attachment.then((attachmentId) => this.#detach(attachmentId)).catch(() => {});
      throw new AttachmentRequestError(failure);
    } catch (error) {
      records.refuse(id, (error as Error).message);
    } finally {
      cancellation.abort();
    }
  }

  #checkPorts({ id, ports }: AttachedContainer): void {
    if (this.executor.held(id)) return;
    const taken = this.#options.takenPorts();
    const port = ports.find((one) => isTaken(taken, one));
    if (port)
      throw new AttachmentRequestError(`Bind for 0.0.0.0:${port.publishedPort} failed: port is already allocated`);
  }

  /** Asks until a manager answers. @returns the id of the attachment @throws AttachmentError for what they refuse */
  async #requestAttachment(container: AttachedContainer, cancellation: AbortSignal): Promise<string> {
    const { calls, clock, random } = this.#options;
    for (let attempt = 0; ; attempt++) {
      try {
        return await calls.attach(container);
      } catch (error) {
        if (!(error instanceof AttachmentError && error.isTemporary) || cancellation.aborted) throw error;
        await clock.pause(backOffMs(attempt, random()), cancellation);
      }
    }
  }

  async #detach(attachmentId: string): Promise<void> {
    const { calls, clock, random, log } = this.#options;
    const { signal } = this.#stopped;
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await calls.detach(attachmentId);
        break;
      } catch (error) {
        if (attempt === 0) log(`an address is given back later: ${(error as Error).message}`, "notice");
        await clock.pause(backOffMs(attempt, random()), signal);
      }
    }
  }

  /**
   * Starts a container whose start failed because no agent ran, as happens when the engine starts first. The OCI runtime then asks for its networks
   * again.
   */
  async #startLate(id: string): Promise<void> {
    const { records, containers, log } = this.#options;
    records.answered(id);
    try {
      await this.#withRetries(() => containers.start(id));
    } catch (error) {
      log(`container ${id.slice(0, 12)} cannot be started: ${(error as Error).message}`, "warning");
    }
  }

  /** Forgets the containers that were removed while no agent ran. */
  async #forgetRemoved(): Promise<void> {
    const { records, containers } = this.#options;
    for (const { id } of records.all) {
      await this.#withRetries(() => containers.inspect(id)).catch((error: unknown) => {
        if (isStatus(error, 404)) records.delete(id);
      });
    }
  }

  async #withRetries<Result>(work: () => Promise<Result>): Promise<Result> {
    const { clock, random } = this.#options;
    for (let attempt = 0; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        const isTemporary = error instanceof EngineError && error.isTemporary;
        if (!isTemporary || attempt === MAX_RETRIES || this.#stopped.signal.aborted) throw error;
        await clock.pause(backOffMs(attempt, random()), this.#stopped.signal);
      }
    }
  }
}

function isTerminal({ status }: Task): boolean {
  return (status?.state ?? TaskState.NEW) >= TaskState.COMPLETE;
}

function timeoutMessage({ networks }: AttachedContainer): string {
  const names = networks.map(({ target }) => target).join(", ");
  const wanted = networks.flatMap(({ addresses }) => addresses);
  const about = wanted.length > 0 ? `, perhaps because ${wanted.join(" and ")} is in use` : "";
  return `Could not attach to network ${names}: the cluster has given it no address in time${about}`;
}
