/**
 * Attaches standalone containers, such as those of `docker run`, to networks of the cluster. A container's namespace belongs to its engine, and the agent adds
 * to it: when the OCI runtime asks, before the container's first instruction, and when a container that runs is connected or found.
 */
import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { untilTick } from "../../async/shared-tick.js";
import { EngineError, isStatus } from "../engine/engine-error.js";
import type { ContainerNamespace } from "../network/local-task.js";
import { backOffMs } from "../retry-backoff.js";
import {
  type AttachedContainer,
  AttachmentRequestError,
  attachedContainer,
  type CreatedDetails,
  namespaceOf,
  type RequestedNetworks,
  withKnown,
} from "./attached-container.js";
import type { AttachmentExecutor } from "./attachment-executor.js";
import { AttachmentRequests, type AttachmentRequestsOptions } from "./attachment-requests.js";
import { ContainerSandboxes, type ContainerSandboxesOptions, isMounted } from "./container-sandboxes.js";
import { mountOfNamespace } from "./engine-networking.js";
import { freePort } from "./node-ports.js";
import { grantOf, sandboxIdOf, usedAttachments } from "./sandbox-plan.js";

export interface ContainerAttachmentsOptions extends AttachmentRequestsOptions, ContainerSandboxesOptions {
  /** An address of this node that containers reach. */
  readonly nodeAddress: string;
}

export interface ListedContainer {
  /** The container, with only those ports that the engine does not publish itself. */
  readonly container: AttachedContainer;
  /** The attachments that it uses, each with one network; none while it does not run. */
  readonly attachments: readonly Task[];
  /** The first of them. */
  readonly task: Task | undefined;
}

/** What is known of a container that has a record. */
interface Followed {
  /** Its namespace while it runs, and when that was learned, in milliseconds since 1970. */
  running?: ContainerNamespace & { readonly sinceMs: number };
  /** Until when the engine connects it to a network of its own, in monotonic milliseconds. */
  engineConnectsUntilMs: number;
  /** When a failure is retried, in monotonic milliseconds. */
  retryAtMs: number;
}

/** The retry limit for a request that the engine cannot serve yet. With the backoff this covers more than a minute, enough for an engine to start. */
const MAX_RETRIES = 20;
/** The interval at which running containers are compared with their records, which finds what was changed through the engine's own socket. */
const RESYNC_INTERVAL_MS = 2000;
/** The pause after a running container could not be attached, as when its network was removed. */
const RETRY_DELAY_MS = 30_000;
/** How long the engine has to connect a container, in case the caller never says that it has. */
const ENGINE_CONNECT_MS = 30_000;

export class ContainerAttachments {
  /** Runs the tasks that are attachments. */
  readonly executor: AttachmentExecutor;
  readonly #options: ContainerAttachmentsOptions;
  readonly #requests: AttachmentRequests;
  readonly #sandboxes: ContainerSandboxes;
  readonly #followed = new Map<string, Followed>();
  /** The changes by container id. */
  readonly #changes = new KeyedQueue();
  /** The containers whose OCI runtime is being answered. */
  readonly #starting = new Set<string>();
  readonly #stopped = new AbortController();

  constructor(options: ContainerAttachmentsOptions) {
    this.#options = options;
    this.#requests = new AttachmentRequests(options);
    this.#sandboxes = new ContainerSandboxes(options, this.#requests);
    this.executor = this.#requests.executor;
  }

  /** Must be called once the tasks of an earlier agent are known. */
  start(): void {
    const { records } = this.#options;
    this.#requests.start();
    for (const { id } of records.all) this.#follow(id);
    records.watch((id) => this.#handleRequest(id));
    void this.#resync();
  }

  stop(): void {
    this.#stopped.abort();
    this.#requests.stop();
    this.#options.records.close();
  }

  /** The ids of the sandboxes that standalone containers may have. */
  get sandboxIds(): readonly string[] {
    return this.#options.records.all.map(({ id }) => sandboxIdOf(id));
  }

  /**
   * Sets the networks of a container. One that runs has them when this resolves, and keeps the earlier ones when it rejects.
   * @throws AttachmentRequestError for a request that cannot be met, AttachmentError, TaskError, EngineError
   */
  async setNetworks(containerId: string, requested: RequestedNetworks): Promise<void> {
    const { containers, records, clock, log } = this.#options;
    const details = (await containers.inspect(containerId)) as CreatedDetails;
    const { Id: id } = details;
    await this.#changes.run(id, async () => {
      const before = records.get(id);
      const { mode, networks, known = [], isEngineConnecting = false } = requested;
      const container = withKnown({ ...(before ?? this.#newRecord(details, requested)), mode, networks }, known);
      records.save(container);
      const followed = this.#follow(id);
      this.#see(details);
      followed.engineConnectsUntilMs = isEngineConnecting ? clock.steady() + ENGINE_CONNECT_MS : 0;
      const isChanged = isEngineConnecting || !isDeepStrictEqual(before?.networks, networks);
      if (followed.running && !isChanged && this.#sandboxes.earlier(id)) return;
      try {
        await this.#attach(id);
      } catch (error) {
        records.save(before ?? { ...container, networks: [] });
        await this.#attach(id).catch(({ message }: Error) => {
          log(
            `a change to the networks of container ${id.slice(0, 12)} failed, and its previous networks could not be restored: ${message}; if the container has lost its connections, restart the container`,
            "warning",
          );
        });
        throw error;
      }
    });
  }

  list(): readonly ListedContainer[] {
    return this.#options.records.all.map((record) => {
      const sandbox = this.#sandboxes.of(record.id) ?? this.#sandboxes.earlier(record.id);
      const attachments = sandbox ? usedAttachments(record, this.#requests.held(record.id)) : [];
      return { container: { ...record, ports: sandbox?.hostPorts ?? record.ports }, attachments, task: attachments[0] };
    });
  }

  /** Must be called when a container was removed from the engine. */
  removed(containerId: string): void {
    if (!this.#options.records.get(containerId)) return;
    this.#options.records.delete(containerId);
    this.#followed.delete(containerId);
    this.#attachSoon(containerId);
  }

  /** Must be called when tasks of this node have changed. */
  tasksChanged(): void {
    this.#requests.tasksChanged();
  }

  #newRecord(details: CreatedDetails, requested: RequestedNetworks): AttachedContainer {
    const { records, nodeAddress, takenPorts } = this.#options;
    const known = takenPorts();
    const taken = { ...known, published: [...known.published, ...records.all.flatMap(({ ports }) => ports)] };
    return attachedContainer(details, requested, nodeAddress, (protocol, first, last) => {
      const port = freePort(taken, protocol, first, last);
      if (port === undefined)
        throw new AttachmentRequestError(
          "cannot publish a port of this container, because all host ports in the range are in use; publish another host port",
        );
      taken.published.push({ protocol, publishedPort: port });
      return port;
    });
  }

  /** Brings a container's attachments and sandbox to what its record says. Must run in the container's queue. */
  async #attach(id: string): Promise<void> {
    const { records, clock } = this.#options;
    const followed = this.#followed.get(id);
    const record = records.get(id);
    if (record && followed?.running && isMounted(followed.running)) {
      const { running } = followed;
      this.#checkAddresses(record);
      await this.#requests.acquire(record);
      await this.#sandboxes.apply(record, running, followed.engineConnectsUntilMs > clock.steady());
      this.#learnNetworks(id);
    } else await this.#sandboxes.release(id);
    await this.#requests.release(id, record ? usedAttachments(record, this.#requests.held(id)) : []);
  }

  /** The leader would wait for the other container to end, because only this node knows that it runs. @throws AttachmentRequestError */
  #checkAddresses({ id, networks }: AttachedContainer): void {
    for (const network of networks.filter(({ addresses }) => addresses.length > 0)) {
      const isGranted = (task: Task) => grantOf(task, network) !== undefined;
      if (this.#requests.held(id).some(isGranted)) continue;
      for (const [otherId, { running }] of this.#followed) {
        if (!running || !this.#requests.held(otherId).some(isGranted) || !isMounted(running)) continue;
        const name = this.#options.records.get(otherId)?.name;
        throw new AttachmentRequestError(
          `Could not attach to network ${network.target}: the address ${network.addresses.join(" and ")} is in use by container ${name}; choose another address`,
        );
      }
    }
  }

  #attachSoon(id: string): void {
    const { clock, log } = this.#options;
    const work = async () => {
      const followed = this.#followed.get(id);
      // The sandbox of an earlier version stays while its container runs, because replacing it would break connections.
      const isLeftAlone = followed?.running !== undefined && this.#sandboxes.earlier(id) !== undefined;
      if (isLeftAlone || this.#stopped.signal.aborted) return;
      await this.#attach(id).catch((error: Error) => {
        if (followed) followed.retryAtMs = clock.steady() + RETRY_DELAY_MS;
        log(
          `container ${id.slice(0, 12)} is not attached to its networks: ${error.message}${followed ? "; tswarmd will try again" : ""}`,
          "warning",
        );
      });
    };
    void this.#changes.run(id, work);
  }

  /** Remembers the ids and names of a container's networks, which a worker cannot look up while the container does not run. */
  #learnNetworks(id: string): void {
    const { records } = this.#options;
    const record = records.get(id);
    if (!record) return;
    const known = record.networks.flatMap((requested) => {
      const network = this.#requests
        .held(id)
        .map((task) => grantOf(task, requested)?.network)
        .find(Boolean);
      return network ? { target: requested.target, id: network.id, name: network.spec?.annotations?.name ?? "" } : [];
    });
    const learned = withKnown(record, known);
    if (!isDeepStrictEqual(learned, record)) records.save(learned);
  }

  /** Follows a container's state on its engine, until it is removed. */
  #follow(id: string): Followed {
    const known = this.#followed.get(id);
    if (known) return known;
    const { containers, log } = this.#options;
    const { signal } = this.#stopped;
    const shared = this.#sandboxes.of(id)?.shared;
    const followed = { ...(shared && { running: { ...shared, sinceMs: 0 } }), engineConnectsUntilMs: 0, retryAtMs: 0 };
    this.#followed.set(id, followed);
    let isFirst = true;
    const condition = (details: object): boolean => {
      if (this.#see(details as CreatedDetails) || isFirst) this.#attachSoon(id);
      isFirst = false;
      return false;
    };
    containers.until(id, condition, signal).catch((error: Error) => {
      if (isStatus(error, 404)) this.removed(id);
      else if (!signal.aborted)
        log(
          `cannot watch container ${id.slice(0, 12)} in the Docker Engine: ${error.message}; tswarmd may not notice when the container stops`,
          "warning",
        );
    });
    return followed;
  }

  /** Takes in a container's state, which may be older than the last request of its OCI runtime. @returns whether anything has changed */
  #see(details: CreatedDetails): boolean {
    const { records, clock } = this.#options;
    const followed = this.#followed.get(details.Id);
    const record = records.get(details.Id);
    if (!followed || !record) return false;
    const name = details.Name.replace(/^\//, "");
    if (name !== record.name) records.save({ ...record, name });
    const before = followed.running;
    const namespace = namespaceOf(details);
    const hasEnded = !namespace && Date.parse(details.State.FinishedAt) >= (before?.sinceMs ?? 0);
    if (hasEnded || (before && !isMounted(before))) delete followed.running;
    if (namespace && isMounted(namespace) && !isSame(namespace, followed.running)) {
      followed.running = { ...namespace, sinceMs: clock.now() };
    }
    return name !== record.name || followed.running !== before;
  }

  async #resync(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      await clock.pause(untilTick(RESYNC_INTERVAL_MS, clock.steady()), signal);
      for (const [id, { running, retryAtMs }] of this.#followed) {
        if (running && retryAtMs <= clock.steady() && !this.#changes.isBusy(id)) this.#attachSoon(id);
      }
    }
  }

  /** Handles a request of the OCI runtime for a container's networks, which may date from a time when no agent ran. */
  #handleRequest(id: string): void {
    const { records, log } = this.#options;
    if (this.#starting.has(id)) return;
    if (!records.isAwaited(id)) {
      void this.#startLate(id);
      return;
    }
    this.#starting.add(id);
    const answer = () =>
      this.#prepareStart(id).then(
        () => records.grant(id),
        (error: Error) => records.refuse(id, error.message),
      );
    this.#changes
      .run(id, answer)
      .catch((error: Error) =>
        log(
          `failed to tell the starting container ${id.slice(0, 12)} whether its networks are ready: ${error.message}; if the container does not start, start it again`,
          "warning",
        ),
      )
      .finally(() => this.#starting.delete(id));
  }

  async #prepareStart(id: string): Promise<void> {
    const { records, network, clock } = this.#options;
    const { namespace, folder, taskId } = records.request(id);
    const path = mountOfNamespace(namespace);
    if (path === undefined)
      throw new AttachmentRequestError(
        "cannot attach this container to its networks, because tswarmd cannot see the container's network namespace; check that mounts made by the Docker Engine are visible in the mount namespace of tswarmd",
      );
    if (taskId !== "") return network.moveSandbox(taskId, path);
    if (!records.get(id)) throw new AttachmentRequestError("this container's network settings are missing");
    const followed = this.#follow(id);
    followed.running = { path, folder, sinceMs: clock.now() };
    const keep = () => Promise.all(this.executor.holding(id).map((controller) => controller.join()));
    try {
      await keep();
      await this.#attach(id);
      await keep();
    } catch (error) {
      delete followed.running;
      await this.#sandboxes.release(id);
      await this.#requests.release(id);
      throw error;
    }
  }

  /**
   * Starts a container whose start failed because no agent ran, as happens when the engine starts first. The OCI runtime then asks for its networks
   * again.
   */
  async #startLate(id: string): Promise<void> {
    const { records, containers, clock, random, log } = this.#options;
    const { signal } = this.#stopped;
    records.answered(id);
    for (let attempt = 0; records.get(id) && !signal.aborted; attempt++) {
      try {
        return await containers.start(id);
      } catch (error) {
        if (!(error instanceof EngineError && error.isTemporary) || attempt === MAX_RETRIES) {
          return log(`container ${id.slice(0, 12)} cannot be started: ${(error as Error).message}`, "warning");
        }
        await clock.pause(backOffMs(attempt, random()), signal);
      }
    }
  }
}

/** An engine names a namespace's file by /var/run, and the kernel by /run. */
function isSame(one: ContainerNamespace, other: ContainerNamespace | undefined): boolean {
  return other !== undefined && basename(one.path) === basename(other.path);
}
