/** Implements tswarm.v1.TaskTraffic. Each call has a thread of its own, since the main thread answers DNS queries. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { RefusalHistory } from "../../api/generated/tswarm/v1/link.js";
import {
  type FollowRequest,
  type FollowResponse,
  type SampleRequest,
  type SampleResponse,
  TaskSample,
  TaskTrafficService,
} from "../../api/generated/tswarm/v1/task_traffic.js";
import { abortable, pause, within } from "../../async/timeout.js";
import { bundlePath } from "../../host/installation.js";
import { invalidArgument, resourceExhausted } from "../../rpc/status-error.js";
import { type CallHandler, type CallStream, streamHandler, unaryHandler } from "../calls/call-handler.js";
import { Semaphore } from "../concurrency.js";
import type { LookUp } from "../dns/missed-names.js";
import type { RecentRefusal } from "../network/data-plane/data-plane-protocol.js";
import { BATCH_MS } from "./event-batch.js";
import { Follower } from "./follower.js";
import { RefusalEvents } from "./refusal-events.js";
import type { SandboxAddress } from "./sandbox.js";
import type { SampleJob } from "./traffic-worker.js";

export interface TaskTrafficOptions {
  /** @throws Error with the reason why the task cannot be read */
  readonly sandboxOf: (taskId: string) => Promise<SandboxAddress>;
  /** @returns a function that ends the subscription */
  readonly watchLookUps: (listener: (lookUp: LookUp) => void) => () => void;
  readonly recentRefusals?: (serviceId: string) => Promise<readonly RecentRefusal[]>;
  readonly refusedDestinations?: (serviceIds: readonly string[]) => Promise<RefusalHistory>;
}

const MAX_TASKS = 256;
const MAX_SERVICES = 256;
const MAX_LISTEN_MS = 5000;
/** A data plane that is busy for longer must not cost the caller the samples too. */
const HISTORY_WAIT_MS = 1000;
/** Further samples wait. The manager limits their number. */
const MAX_SAMPLES = 4;
const MAX_FOLLOWS = 4;

export class TaskTraffic {
  readonly handlers: readonly CallHandler[] = [
    unaryHandler(TaskTrafficService.sample, (request, over) => this.sample(request, over)),
    streamHandler(TaskTrafficService.follow, (stream) => this.follow(stream)),
  ];
  readonly #options: TaskTrafficOptions;
  readonly #samples = new Semaphore(MAX_SAMPLES);
  #follows = 0;
  #taskChanges = 0;

  constructor(options: TaskTrafficOptions) {
    this.#options = options;
  }

  /** @throws StatusError */
  async sample({ taskIds, listenMs, refusals }: SampleRequest, over: AbortSignal): Promise<SampleResponse> {
    if (listenMs > MAX_LISTEN_MS) throw invalidArgument(`traffic can be sampled for at most ${MAX_LISTEN_MS} ms`);
    if (refusals && refusals.serviceIds.length > MAX_SERVICES) {
      throw invalidArgument(
        `a node can report the traffic of at most ${MAX_SERVICES} services at once; ask for fewer services`,
      );
    }
    const found = await this.#find(taskIds);
    const asked = refusals && this.#options.refusedDestinations?.(refusals.serviceIds).catch(() => undefined);
    const history = asked && within(listenMs + HISTORY_WAIT_MS, asked);
    const byPath = new Map(found.flatMap((one) => (one instanceof Error ? [] : [[one.path, one]])));
    const job: SampleJob = { sandboxes: [...byPath.values()], listenMs };
    const samples = await this.#samples.run(async (): Promise<readonly TaskSample[]> => {
      over.throwIfAborted();
      if (byPath.size === 0) return [];
      return (await once(new Worker(bundlePath("task-traffic"), { workerData: job }), "message"))[0];
    });
    const sampleOf = (one: SandboxAddress | Error) =>
      one instanceof Error
        ? TaskSample.fromPartial({ error: one.message })
        : samples[job.sandboxes.findIndex(({ path }) => path === one.path)]!;
    const tasks = found.map((one, at) => ({ ...sampleOf(one), taskId: taskIds[at]! }));
    return { tasks, refusals: await history };
  }

  /** @throws StatusError */
  async follow(stream: CallStream<FollowRequest, FollowResponse>): Promise<void> {
    if (this.#follows >= MAX_FOLLOWS)
      throw resourceExhausted(
        `${MAX_FOLLOWS} commands already follow the connections on this node; end one of these commands first`,
      );
    this.#follows++;
    try {
      await this.#follow(stream);
    } catch (error) {
      if (!stream.over.aborted) throw error;
    } finally {
      this.#follows--;
    }
  }

  /** Must be called when a task's status has changed, because its sandbox may have come or gone. */
  tasksChanged(): void {
    this.#taskChanges++;
  }

  async #follow({ requests, send, over }: CallStream<FollowRequest, FollowResponse>): Promise<void> {
    const inputs = requests[Symbol.asyncIterator]();
    const first: IteratorResult<FollowRequest, unknown> = await abortable(inputs.next(), over);
    if (first.done) return;
    let wanted: readonly string[] | Error = first.value.taskIds;
    const readLists = async (): Promise<void> => {
      for await (const { taskIds } of { [Symbol.asyncIterator]: () => inputs }) wanted = taskIds;
    };
    readLists().catch((error: Error) => {
      wanted = error;
    });
    using follower = new Follower();
    using _ = { [Symbol.dispose]: this.#options.watchLookUps((lookUp) => follower.onLookUp(lookUp)) };
    const { serviceId } = first.value;
    const refusals = new RefusalEvents();
    let followed: { readonly taskIds: readonly string[]; readonly taskChanges: number } | undefined;
    for (let isFirst = true; !over.aborted; isFirst = false) {
      const taskIds = wanted as readonly string[] | Error;
      if (taskIds instanceof Error) throw taskIds;
      if (followed?.taskIds !== taskIds || followed.taskChanges !== this.#taskChanges) {
        followed = { taskIds, taskChanges: this.#taskChanges };
        const found = await this.#find(taskIds);
        follower.follow(found.flatMap((one, at) => (one instanceof Error ? [] : [[taskIds[at]!, one] as const])));
      }
      await follower.listening;
      const reading = serviceId ? await this.#options.recentRefusals?.(serviceId) : undefined;
      for (const event of refusals.next(reading ?? [], Date.now())) follower.add(event);
      const response = follower.take();
      if (isFirst) await abortable(send({ events: [], omitted: 0 }), over);
      if (response) await abortable(send(response), over);
      await pause(BATCH_MS, over);
    }
  }

  #find(taskIds: readonly string[]): Promise<(SandboxAddress | Error)[]> {
    if (taskIds.length > MAX_TASKS)
      throw invalidArgument(`a node can report the traffic of at most ${MAX_TASKS} tasks at once; ask for fewer tasks`);
    return Promise.all(taskIds.map((id) => this.#options.sandboxOf(id).catch((error: Error) => error)));
  }
}
