/** Creates and changes services as a user would, through any manager that answers. */
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
  type ListServiceStatusesResponse_ServiceStatus as ServiceStatus,
} from "../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type NodeSpec_Availability as Availability,
  ServiceSpec,
  TaskSpec,
} from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ProcessSpec } from "../../src/api/generated/tswarm/v1/process.js";
import { callUnary, openChannel, type UnaryMethod } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import type { Cluster } from "./cluster.js";
import { until } from "./poll.js";

const CALL_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 100;
/** The time limit is long, because tests run on busy machines. */
const PATIENCE_MS = 60_000;

type ServiceFields = NonNullable<Parameters<typeof ServiceSpec.fromPartial>[0]>;

export interface ProcessCommand {
  readonly command: readonly string[];
  readonly env: readonly string[];
}

export interface ContainerImage {
  readonly image: string;
  readonly args?: readonly string[];
  readonly env?: readonly string[];
}

export class Operator {
  readonly #sockets: readonly string[];
  /** The index of the manager that is called. */
  #asked = 0;
  #channel: Client | undefined;

  /** @param sockets the control sockets of the managers */
  constructor(sockets: readonly string[]) {
    this.#sockets = sockets;
  }

  static of(cluster: Cluster): Operator {
    return new Operator(cluster.managers.map((name) => cluster.socketOf(name)));
  }

  async create(name: string, what: ProcessCommand | ContainerImage, more: ServiceFields): Promise<Service> {
    const spec = ServiceSpec.fromPartial({
      annotations: { name },
      ...more,
      task: { ...more.task, runtime: runtimeOf(what) },
    });
    return (await this.#call(ControlService.createService, { spec })).service!;
  }

  /** After a version conflict, the change is applied to the current specification. */
  async update(id: string, change: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
    await this.#write(id, (service) => ({ spec: change(service.spec!), rollback: Rollback.NONE }));
  }

  async scale(id: string, replicas: number): Promise<void> {
    await this.update(id, (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas } } }));
  }

  /** Updates the workload of a service. */
  async release(id: string, what: ProcessCommand | ContainerImage): Promise<void> {
    const { runtime } = TaskSpec.fromPartial({ runtime: runtimeOf(what) });
    await this.update(id, (spec) => ({ ...spec, task: { ...spec.task!, runtime } }));
  }

  async rollBack(id: string): Promise<void> {
    await this.#write(id, ({ spec }) => ({ spec: spec!, rollback: Rollback.PREVIOUS }));
  }

  async remove(id: string): Promise<void> {
    await this.#call(ControlService.removeService, { serviceId: id });
  }

  async service(id: string): Promise<Service> {
    return (await this.#call(ControlService.getService, { serviceId: id, insertDefaults: false })).service!;
  }

  async tasks(id: string): Promise<readonly Task[]> {
    const filters = {
      names: [],
      idPrefixes: [],
      labels: {},
      serviceIds: [id],
      nodeIds: [],
      desiredStates: [],
      namePrefixes: [],
      runtimes: [],
      upToDate: false,
    };
    return (await this.#call(ControlService.listTasks, { filters })).tasks;
  }

  /** Counts the running tasks of a service on all nodes but one. */
  async runningElsewhere(id: string, nodeId: string): Promise<number> {
    const tasks = await this.tasks(id);
    return tasks.filter((task) => task.nodeId !== nodeId && task.status?.state === TaskState.RUNNING).length;
  }

  /** Describes the tasks of a service in one line each, for error messages. */
  async describe(id: string): Promise<string> {
    return (await this.tasks(id))
      .map(({ slot, nodeId, desiredState, status }) => {
        const { state = 0, message = "", err = "" } = status ?? {};
        return `${slot} on ${nodeId.slice(0, 4)}: ${TaskState[state]} → ${TaskState[desiredState]} ${message} ${err}`;
      })
      .sort()
      .join("\n");
  }

  async counts(id: string): Promise<ServiceStatus> {
    return (await this.#call(ControlService.listServiceStatuses, { services: [id] })).statuses[0]!;
  }

  async node(nodeId: string): Promise<Node> {
    return (await this.#call(ControlService.getNode, { nodeId })).node!;
  }

  async setAvailability(nodeId: string, availability: Availability): Promise<void> {
    const node = await this.node(nodeId);
    await this.#call(ControlService.updateNode, {
      nodeId,
      nodeVersion: node.meta?.version,
      spec: { ...node.spec!, availability },
    });
  }

  /** Waits until all tasks of a service are running. */
  async untilRunning(id: string, count: number): Promise<void> {
    let seen: ServiceStatus | undefined;
    await this.until(
      async () => {
        seen = await this.counts(id);
        return seen.runningTasks === count && seen.desiredTasks === count;
      },
      async () => `${count} tasks run; ${seen?.runningTasks} of ${seen?.desiredTasks} do:\n${await this.describe(id)}`,
    );
  }

  /** @returns the service once its update has reached this state */
  async untilUpdate(id: string, state: UpdateState): Promise<Service> {
    let service: Service | undefined;
    await this.until(
      async () => {
        service = await this.service(id);
        return service.updateStatus?.state === state;
      },
      () => {
        const { updateStatus } = service ?? {};
        return `the update is ${UpdateState[state]}; it is ${UpdateState[updateStatus?.state ?? 0]} ${updateStatus?.message}`;
      },
    );
    return service!;
  }

  /** @param what what is waited for, for the error message */
  async until(holds: () => boolean | Promise<boolean>, what: () => string | Promise<string>): Promise<void> {
    await until(holds, { intervalMs: POLL_INTERVAL_MS, explain: what });
  }

  async #write(id: string, change: (service: Service) => { spec: ServiceSpec; rollback: Rollback }): Promise<void> {
    for (;;) {
      const service = await this.service(id);
      try {
        await this.#call(ControlService.updateService, {
          serviceId: id,
          serviceVersion: service.meta?.version,
          ...change(service),
        });
        return;
      } catch (error) {
        if (!/update out of sequence/.test((error as Error).message)) throw error;
      }
    }
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
  }

  /** Calls the managers in turn until one answers and knows a leader. */
  async #call<Request, Response>(method: UnaryMethod<Request, Response>, request: Request): Promise<Response> {
    const end = Date.now() + PATIENCE_MS;
    for (;;) {
      this.#channel ??= openChannel(grpcTarget(this.#sockets[this.#asked]!), skipVerifyCredentials(), true);
      try {
        return await callUnary(this.#channel, method, request, { timeoutMs: CALL_TIMEOUT_MS });
      } catch (error) {
        const { code } = error as Partial<ServiceError>;
        const isAway = code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED || code === status.ABORTED;
        if (!isAway || Date.now() > end) throw error;
        this.close();
        this.#asked = (this.#asked + 1) % this.#sockets.length;
        await new Promise((wake) => setTimeout(wake, POLL_INTERVAL_MS));
      }
    }
  }
}

type Runtime = NonNullable<Parameters<typeof TaskSpec.fromPartial>[0]["runtime"]>;

function runtimeOf(what: ProcessCommand | ContainerImage): Runtime {
  if ("image" in what) {
    const { image, args = [], env = [] } = what;
    return { $case: "container", value: { image, args: [...args], env: [...env] } };
  }
  const spec = ProcessSpec.fromPartial({ command: [...what.command], env: [...what.env] });
  const payload = {
    typeUrl: "type.googleapis.com/tswarm.v1.ProcessSpec",
    value: Buffer.from(ProcessSpec.encode(spec).finish()),
  };
  return { $case: "generic", value: { kind: "process", payload } };
}
