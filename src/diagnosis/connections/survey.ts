/** Asks the nodes what their kernels know of the connections of some services, and of those that they can reach. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RefusalHistory } from "../../api/generated/tswarm/v1/link.js";
import {
  type SampleRequest,
  type SampleResponse,
  type TaskSample,
  TaskTrafficService,
} from "../../api/generated/tswarm/v1/task_traffic.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { enforcesAllowLists } from "../../model/labels/node-labels.js";
import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { stateOf } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { askReportingNodes } from "../../operations/snapshot/node-reports.js";
import { namesFor } from "../network/service-names.js";
import { uses } from "../services/called-services.js";

/** A refused connection leaves no socket, so nodes listen for this long where one has ever failed. */
export const LISTEN_MS = 2000;
const MAX_OWN_TASKS = 64;
const MAX_NEIGHBOURS = 16;
const MAX_TASKS_OF_NEIGHBOUR = 4;
/** The limit on the services whose refused destinations are asked for. */
const MAX_HISTORIES = 256;

export interface SampledTask {
  readonly task: Task;
  readonly sample: TaskSample;
}

export interface UnreadTask {
  readonly task: Task;
  readonly reason: string;
  /** False if its node has answered, as for a task that has just ended. */
  readonly isNodeSilent: boolean;
}

export interface Survey {
  /** The tasks that were read, by the ids of their services. */
  readonly byService: ReadonlyMap<string, readonly SampledTask[]>;
  /** The services' own tasks that were asked for in vain. */
  readonly unread: readonly UnreadTask[];
  /** Those of their neighbours, whose listeners and counters explain failures. */
  readonly unreadNeighbours?: readonly UnreadTask[];
  /** The number of their tasks beyond the limit. */
  readonly unasked: number;
  /** The destinations that the services' lists have refused in the last hour, as each node remembers them. */
  readonly refusals?: readonly RefusalHistory[];
  /** The nodes that have answered without that. */
  readonly withoutRefusals?: readonly string[];
}

type Question = Pick<SampleRequest, "listenMs" | "refusals">;
type Replies = ReadonlyMap<string, SampleResponse | { readonly problem: string }>;

/** Returns the tasks whose programs run, healthy or not. */
export function startedTasks({ tasksByService }: ClusterSnapshot, { id }: Service): readonly Task[] {
  const isStarted = (task: Task): boolean => [TaskState.STARTING, TaskState.RUNNING].includes(stateOf(task));
  return (tasksByService.get(id) ?? []).filter(isStarted).sort((a, b) => a.slot - b.slot);
}

/** @param timeoutMs for each node, besides the time for which it listens @throws ClientError when no manager answers */
export async function surveyConnections(
  connection: Connection,
  snapshot: ClusterSnapshot,
  services: readonly Service[],
  timeoutMs: number,
): Promise<Survey> {
  const isRelated = (other: Service): number =>
    Number(services.some((one) => uses(snapshot, one, other) || uses(snapshot, other, one)));
  const neighbours = [...snapshot.services.values()]
    .filter((other) => !services.includes(other) && services.some((one) => namesFor(one, other).length > 0))
    .map((other) => ({ other, rank: isRelated(other) }))
    .sort((a, b) => b.rank - a.rank)
    .slice(0, MAX_NEIGHBOURS)
    .flatMap(({ other }) => startedTasks(snapshot, other).slice(0, MAX_TASKS_OF_NEIGHBOUR));
  const started = services.flatMap((one) => startedTasks(snapshot, one).map((task, at) => ({ task, at })));
  // The services take turns.
  const own = started
    .sort((a, b) => a.at - b.at)
    .slice(0, MAX_OWN_TASKS)
    .map(({ task }) => task);
  const { refusals, ownNodes } = historyQuestion(snapshot, services, own);
  const ask = (nodeIds: Iterable<string>, tasks: readonly Task[], question: Question): Promise<Replies> =>
    askNodes(connection, snapshot, nodeIds, tasks, question, timeoutMs);
  const [ofOwn, ofNeighbours] = await Promise.all([
    ask(ownNodes, own, { listenMs: LISTEN_MS, refusals }),
    ask(nodeIdsOf(neighbours), neighbours, { listenMs: 0 }),
  ]);
  const answers = [samplesIn(ofOwn, own), samplesIn(ofNeighbours, neighbours)];
  const byService = new Map<string, SampledTask[]>();
  for (const one of answers.flat()) if ("sample" in one) getOrAdd(byService, one.task.serviceId, () => []).push(one);
  const [unread = [], unreadNeighbours] = answers.map((some) => some.filter((one) => "reason" in one));
  const survey = { byService, unread, unreadNeighbours, unasked: started.length - own.length };
  return refusals ? { ...survey, ...refusalsIn(ofOwn, snapshot) } : survey;
}

/** Asks only for the destinations that the lists of all services have refused, which takes no time to listen. */
export async function surveyRefusals(
  connection: Connection,
  snapshot: ClusterSnapshot,
  timeoutMs: number,
): Promise<readonly RefusalHistory[]> {
  const { refusals, ownNodes } = historyQuestion(snapshot, [...snapshot.services.values()], []);
  const replies = await askNodes(connection, snapshot, ownNodes, [], { listenMs: 0, refusals }, timeoutMs);
  return refusalsIn(replies, snapshot).refusals ?? [];
}

/** Returns the services that have a list of destinations, and the nodes to ask about them and about some tasks. */
function historyQuestion(
  { tasksByService }: ClusterSnapshot,
  services: readonly Service[],
  tasks: readonly Task[],
): Pick<Question, "refusals"> & { readonly ownNodes: readonly string[] } {
  const listed = services.filter(({ spec }) => spec?.annotations?.labels[ALLOW_TO_LABEL] !== undefined);
  const serviceIds = listed.slice(0, MAX_HISTORIES).map(({ id }) => id);
  // A program whose call is refused may end at once, so the nodes of earlier tasks are asked too.
  const ever = [...tasks, ...serviceIds.flatMap((id) => tasksByService.get(id) ?? [])];
  const ownNodes = [...nodeIdsOf(ever)].slice(0, MAX_OWN_TASKS);
  return { refusals: serviceIds.length > 0 ? { serviceIds } : undefined, ownNodes };
}

function nodeIdsOf(tasks: readonly Task[]): ReadonlySet<string> {
  return new Set(tasks.map(({ nodeId }) => nodeId));
}

function askNodes(
  connection: Connection,
  { nodes }: ClusterSnapshot,
  nodeIds: Iterable<string>,
  tasks: readonly Task[],
  question: Question,
  timeoutMs: number,
): Promise<Replies> {
  return askReportingNodes(
    connection,
    [...nodeIds].flatMap((id) => nodes.get(id) ?? []),
    (nodeId, limitMs) => {
      const taskIds = tasks.flatMap((task) => (task.nodeId === nodeId ? task.id : []));
      return connection.call(TaskTrafficService.sample, { nodeId, taskIds, ...question }, limitMs);
    },
    question.listenMs + timeoutMs,
  );
}

function samplesIn(replies: Replies, tasks: readonly Task[]): readonly (SampledTask | UnreadTask)[] {
  return tasks.map((task) => {
    const reply = replies.get(task.nodeId) ?? { problem: "its node is down" };
    if ("problem" in reply) return { task, reason: reply.problem, isNodeSilent: true };
    const sample = reply.tasks.find(({ taskId }) => taskId === task.id);
    return sample && !sample.error ? { task, sample } : { task, reason: sample?.error ?? "", isNodeSilent: false };
  });
}

/** A node without allow lists has refused nothing, so its history is not missing. */
function refusalsIn(replies: Replies, { nodes }: ClusterSnapshot): Pick<Survey, "refusals" | "withoutRefusals"> {
  const answered = [...replies].flatMap(([nodeId, reply]) => ("problem" in reply ? [] : { nodeId, ...reply }));
  return {
    refusals: answered.flatMap(({ refusals }) => refusals ?? []),
    withoutRefusals: answered.flatMap(({ nodeId, refusals }) =>
      !refusals && enforcesAllowLists(nodes.get(nodeId)?.description) ? nodeId : [],
    ),
  };
}
