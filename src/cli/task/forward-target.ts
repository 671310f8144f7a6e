/** Finds the task for each new connection of `tsctl port-forward`, and opens a call to it. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ForwardInput, ForwardOutput } from "../../api/generated/tswarm/v1/access.js";
import { runsWithTraffic } from "../../model/readiness/readiness.js";
import type { Connection, Exchange } from "../../operations/connection.js";
import { listNodes, taskName } from "../../operations/objects.js";
import { CommandError } from "../failure.js";
import { bestTask, findRunningTask, runningTasksOf } from "./running.js";

export interface OpenForward {
  readonly task: Task;
  readonly call: Exchange<ForwardInput, ForwardOutput>;
  /** What follows the message that the connection is made. */
  readonly outputs: AsyncIterator<ForwardOutput>;
}

/** Says that no task can be reached now, as during a replacement. */
export class NoTaskError extends CommandError {}

export class ForwardTarget {
  #formerId: string | undefined;

  /** @param named the task that was named, whose successors are followed; without it, the service's tasks that get traffic are */
  private constructor(
    private readonly connection: Connection,
    private readonly service: string,
    private readonly named?: Task,
  ) {}

  /** @throws ClientError when the argument names no service and no running task */
  static async find(connection: Connection, argument: string): Promise<ForwardTarget> {
    if (await runningTasksOf(connection, argument)) return new ForwardTarget(connection, argument);
    const task = await findRunningTask(connection, argument);
    const target = new ForwardTarget(connection, task.serviceAnnotations?.name ?? "", task);
    target.#formerId = task.id;
    return target;
  }

  /** @param port 0 only checks that the task can be reached @throws ClientError */
  async open(port: number): Promise<OpenForward> {
    const task = await this.#choose();
    const call = await this.connection.exchange(TASK_ACCESS.forward);
    const outputs = call.responses[Symbol.asyncIterator]();
    try {
      const connected = outputs.next();
      void call.send({ nodeId: task.nodeId, part: { $case: "begin", value: { taskId: task.id, port } } });
      await connected;
    } catch (error) {
      call.close();
      throw error;
    }
    this.#formerId = task.id;
    return { task, call, outputs };
  }

  async #choose(): Promise<Task> {
    const { connection, service, named } = this;
    // A task without a service has no successor.
    if (named?.serviceId === "") return named;
    const [running = [], nodes] = await Promise.all([runningTasksOf(connection, service), listNodes(connection)]);
    const isSuccessor = ({ slot, nodeId }: Task) => slot === named?.slot && (slot !== 0 || nodeId === named.nodeId);
    const task = bestTask(running.filter(named ? isSuccessor : runsWithTraffic), nodes, this.#formerId);
    if (task) return task;
    if (named) throw new NoTaskError(`task ${taskName(named)} is not running`);
    const other = bestTask(running, nodes);
    if (!other) throw new NoTaskError(`service ${service} has no running task`);
    throw new NoTaskError(
      `no task of ${service} gets traffic from the load balancer at present; to forward to a task anyway, name the task, such as ${taskName(other)}`,
    );
  }
}
