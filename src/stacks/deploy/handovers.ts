/** Carries out the handovers of a rollout: it prepares the successors, and stops each predecessor when its turn comes. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { type PrepareSuccessorRequest, SuccessorsService } from "../../api/generated/tswarm/v1/successors.js";
import { changeService } from "../../client/change-service.js";
import { type Connection, RpcError } from "../../client/connection.js";
import { StopWatch } from "../../client/convergence/unstopped.js";
import type { ServiceView } from "../../client/convergence/view.js";
import { ClientError, unlessFailed } from "../../client/failure.js";
import { listServices } from "../../client/objects.js";
import { withFailover } from "../../client/patient-connection.js";
import { type PollOptions, pollOrFail } from "../../client/poll.js";
import { Status } from "../../client/rpc/status.js";
import { isStopped, stoppedSpec } from "../../model/stopped-service.js";
import { isSameEndpoint } from "../../model/task-meaning.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { nameOf } from "./live-stack.js";
import type { Handover, Plan, ServicePlan } from "./plan.js";
import { withSubject } from "./refusal.js";
import { progressOf } from "./service-progress.js";
import { readStackView, type StackView } from "./stack-view.js";

type Order = Pick<Plan, "stack" | "services" | "handovers">;
type WriteOf = (service: ServicePlan) => PrepareSuccessorRequest["successor"];

interface HandoverOptions extends PollOptions {
  did(change: { kind: "service"; id: string; name: string; action: "stopped" }): void;
  tell(text: string): void;
}

export class Handovers {
  readonly #connection: Connection;
  readonly #plan: Order;
  readonly #writeOf: WriteOf;
  readonly #options: HandoverOptions;
  #open: readonly Handover[];
  #hasBegun = false;

  /** @param writeOf returns the call by which the rollout writes a service */
  constructor(connection: Connection, plan: Order, writeOf: WriteOf, options: HandoverOptions) {
    this.#connection = connection;
    this.#plan = plan;
    this.#writeOf = writeOf;
    this.#options = options;
    this.#open = plan.handovers ?? [];
  }

  /**
   * Stops the predecessors of the services that are written next, and of those that need no write. The first call
   * prepares all successors, so that one which cannot start fails the rollout before any service has changed.
   * @throws ClientError
   */
  async makeWayFor(next: readonly ServicePlan[]): Promise<void> {
    if (this.#open.length === 0) return;
    const kept = this.#plan.services.filter(({ action }) => action === "keep");
    const names = new Set([...next, ...kept].map(({ name }) => name));
    const due = this.#open.filter(({ successors }) => successors.some(({ name }) => names.has(name)));
    if (this.#hasBegun && due.length === 0) return;
    const { services } = await this.#view();
    // A predecessor that does not run has nothing to lose, and must not hold back its repair.
    const running = (this.#hasBegun ? due : this.#open).filter(({ predecessor }) =>
      services.get(predecessor.id)?.tasks.some((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING),
    );
    for (const service of this.#plan.services) {
      const handover = running.find(({ successors }) => successors.some(({ name }) => name === service.name));
      if (handover) await this.#prepare(service, nameOf(handover.predecessor));
    }
    this.#hasBegun = true;
    this.#open = this.#open.filter((one) => !due.includes(one));
    const stopping = due.flatMap(({ predecessor }) => services.get(predecessor.id) ?? []).filter(needsStop);
    for (const { service } of stopping) if (!isStopped(service.spec)) await this.#stop(service);
    for (const { service } of stopping) await this.#untilStopped(service);
  }

  async #prepare(service: ServicePlan, predecessor: string): Promise<void> {
    const { signal, waitTimeoutMs, tell } = this.#options;
    const { services, handovers = [] } = this.#plan;
    const resized = services.filter(({ changes }) =>
      changes.some(({ part }) => part === "resources" || part === "mode"),
    );
    const gone = [...handovers.map((one) => one.predecessor), ...resized.flatMap(({ live }) => live ?? [])];
    const request = { successor: this.#writeOf(service), withoutServiceIds: gone.map(({ id }) => id) };
    const late = waitTimeoutMs === undefined ? undefined : AbortSignal.timeout(Math.ceil(waitTimeoutMs));
    const end = late ? AbortSignal.any([signal, late]) : signal;
    const failure = (reason: string) =>
      new ClientError(`service ${service.name} cannot start, so ${predecessor} keeps running: ${reason}`);
    tell(`finding a node and the image for ${service.name}, which replaces ${predecessor}`);
    try {
      for await (const { note } of this.#connection.stream(SuccessorsService.prepare, request, end)) tell(note);
    } catch (error) {
      if (!end.aborted) {
        if (!(error instanceof RpcError)) throw error;
        if (error.code !== Status.UNIMPLEMENTED) throw failure(error.message);
        tell(`the leader runs Docker or an older tswarm, so ${predecessor} stops without that check`);
      }
    }
    signal.throwIfAborted();
    if (late?.aborted) throw failure(`its image has not arrived within ${waitTimeoutMs! / 1000} s`);
  }

  async #stop(service: Service): Promise<void> {
    const name = nameOf(service);
    this.#options.signal.throwIfAborted();
    const options = { resolve: ResolveImages.NEVER, takesOverRoutes: true };
    await withSubject(`service ${name}`, changeService(this.#connection, service, stoppedSpec, options));
    this.#options.did({ kind: "service", id: service.id, name, action: "stopped" });
  }

  async #untilStopped(service: Service): Promise<void> {
    const name = nameOf(service);
    const stops = new StopWatch();
    this.#options.tell(`waiting for the tasks of ${name} to end`);
    await pollOrFail(
      this.#options,
      async () => {
        const { services, leftOver } = await this.#view();
        const view = services.get(service.id);
        if (!view) return !leftOver.some(({ serviceId }) => serviceId === service.id) || undefined;
        if (!isStopped(view.service.spec)) throw new ClientError(`the service ${name} was started again concurrently`);
        // No deadline of an update covers tasks that are only removed.
        const failure = stops.failure(
          { ...view, service: { ...view.service, updateStatus: undefined } },
          this.#options.now(),
        );
        if (failure !== undefined) throw new ClientError(failure);
        return !(hasPorts(view) || view.tasks.some((task) => mayRun(task, view))) || undefined;
      },
      (time) => `the tasks of ${name} did not end within ${time}`,
    );
  }

  #view(): Promise<StackView> {
    return readStackView(withFailover(this.#connection, this.#options), this.#plan.stack);
  }
}

/** Waits until successors that were given their earlier specifications have let go, unless those updates fail. */
export async function untilGivenBack(
  connection: Connection,
  stack: string,
  successors: readonly Service[],
  options: PollOptions,
): Promise<void> {
  const holdsOn = (view: ServiceView | undefined): boolean => {
    if (!view || progressOf({ ...view, rollbackWanted: true }).failure !== undefined) return false;
    const { service, tasks, upToDate } = view;
    if (hasPorts(view) && !isSameEndpoint(service.endpoint?.spec, service.spec?.endpoint)) return true;
    return tasks.some((task) => mayRun(task, view) && !(isWanted(task) && upToDate.has(task.id)));
  };
  await pollOrFail(
    options,
    async () => {
      const { services } = await readStackView(connection, stack);
      return !successors.some(({ id }) => holdsOn(services.get(id))) || undefined;
    },
    (time) => `the new tasks of ${successors.map(nameOf).join(", ")} did not end within ${time}`,
  );
}

/** Names the predecessors that a rollout has left stopped, as the end of a message; empty when there are none. */
export async function stoppedNote(
  connection: Connection,
  advice: string,
  handovers: readonly Handover[] = [],
): Promise<string> {
  if (handovers.length === 0) return "";
  const names = handovers.map(({ predecessor }) => nameOf(predecessor));
  const stopped = (await unlessFailed(listServices(connection, { names })))?.filter(({ spec }) => isStopped(spec));
  if (!stopped?.length) return "";
  const who = `${stopped.map(nameOf).join(", ")} ${stopped.length === 1 ? "stays" : "stay"} stopped`;
  return `; ${who}: ${advice}`;
}

/** A service that has completed, such as a migration, is left alone: it would run again if the rollout were undone. */
function needsStop(view: ServiceView): boolean {
  const { completed = 0, wanted = 0 } = progressOf(view);
  return completed === 0 || completed < wanted || hasPorts(view);
}

function hasPorts({ service }: ServiceView): boolean {
  return (service.endpoint?.ports.length ?? 0) > 0;
}

/** A lost node does not report. A successor that needs a volume there waits for that node anyway. */
function mayRun(task: Task, { downNodes }: ServiceView): boolean {
  if (stateOf(task) > TaskState.RUNNING || downNodes?.has(task.nodeId)) return false;
  return isWanted(task) || stateOf(task) >= TaskState.ASSIGNED;
}
