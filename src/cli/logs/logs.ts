import type { LogMessage, LogSelector } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { earlierFailure } from "../../model/failure-series.js";
import { linesOfTail, TAIL_ALL } from "../../model/logs/log-protocol.js";
import { isWanted } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { ClusterLogReader, type LogConsumer } from "../../operations/logs/cluster-log-reader.js";
import { LogNames } from "../../operations/logs/log-names.js";
import { findService, findTask, listTasks, serviceName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { LineSearch } from "./line-search.js";
import { LinesUntil } from "./lines-until.js";
import { addLogFlags, type LogFlags, readLogFlags } from "./log-flags.js";
import { LogOutput } from "./log-output.js";

/** The logs to read, and the tasks among them that are known. */
interface LogSources {
  readonly selector: LogSelector;
  readonly tasks: readonly Task[];
  /** Yields the ids of further services to follow, until the signal is aborted. */
  readonly laterServices?: (signal: AbortSignal) => AsyncIterable<readonly string[]>;
}

/** Implements `tsctl service logs SERVICE…`; as with Docker, a task may be given instead of a service. */
export const serviceLogs: Action = async (invocation) => {
  const flags = readLogFlags(invocation);
  const connection = await invocation.connect();
  const found = await Promise.all(invocation.args.map((argument) => serviceOrTask(connection, argument)));
  const serviceIds = found.flatMap(({ service }) => service?.id ?? []);
  const tasks = found.flatMap(({ task }) => task ?? []);
  const selector = { serviceIds, nodeIds: [], taskIds: tasks.map(({ id }) => id) };
  const ofServices = serviceIds.length > 0 ? await listTasks(connection, { serviceIds }) : [];
  const { terminal } = invocation;
  for (const { service } of flags.since ? [] : found) {
    const own = ofServices.filter(({ serviceId }) => serviceId === service?.id);
    if (!service || !lacksFirstFailure(own, terminal.now())) continue;
    const text = `the log of the first failure is gone; see "tsctl why ${serviceName(service)}"`;
    printWarnings(terminal, [text]);
  }
  return await showLogs(invocation, flags, connection, { selector, tasks: [...ofServices, ...tasks] });
};

/** Whether a service is in a series of failures whose first task has left the history. */
function lacksFirstFailure(tasks: readonly Task[], nowMs: number): boolean {
  return tasks.filter(isWanted).some((task) => {
    const first = earlierFailure(task, tasks, nowMs);
    return first !== undefined && !tasks.some(({ id }) => id === first.taskId);
  });
}

/** Defines `tsctl service logs` and its flags. */
export const SERVICE_LOGS_COMMAND: CommandDefinition = {
  configure: addLogFlags,
  helpText:
    "\nExamples:\n  tsctl service logs -f --tail 20 web\n  tsctl service logs --since 10m --raw web\n  tsctl service logs --grep '(?i)error' web",
  run: serviceLogs,
};

/** Implements `tsctl task logs TASK…`. */
export const taskLogs: Action = async (invocation) => {
  const flags = readLogFlags(invocation);
  const connection = await invocation.connect();
  const tasks = await Promise.all(invocation.args.map((argument) => findTask(connection, argument)));
  const selector = { serviceIds: [], nodeIds: [], taskIds: tasks.map(({ id }) => id) };
  return await showLogs(invocation, flags, connection, { selector, tasks });
};

/** Defines `tsctl task logs` and its flags. */
export const TASK_LOGS_COMMAND: CommandDefinition = { configure: addLogFlags, run: taskLogs };

async function serviceOrTask(
  connection: Connection,
  argument: string,
): Promise<{ readonly service?: Service; readonly task?: Task }> {
  try {
    return { service: await findService(connection, argument) };
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error;
    const task = await findTask(connection, argument).catch(() => undefined);
    if (!task) throw new CommandError(`no such service or task: ${argument}`);
    return { task };
  }
}

/** Reads and shows the logs. @returns the exit status: missing parts only cause a warning, but reading nothing at all is a failure */
export async function showLogs(
  invocation: Invocation,
  flags: LogFlags,
  connection: Connection,
  { selector, tasks, laterServices }: LogSources,
): Promise<number> {
  const { terminal, settings } = invocation;
  const names = new LogNames(connection, settings.resolveNames, () => terminal.now());
  names.learn(tasks);
  const output = new LogOutput(invocation, flags, names);
  const placed = tasks.filter(({ nodeId }) => nodeId !== "");
  const [first] = placed;
  if (first) await names.originOf({ serviceId: first.serviceId, nodeId: first.nodeId, taskId: first.id });
  output.expect(placed.map(({ id, serviceId, nodeId }) => names.origin({ taskId: id, serviceId, nodeId })));
  const untilFilter = flags.until && new LinesUntil(flags.until, linesOfTail(flags.tail));
  const search = flags.grep && new LineSearch(flags.grep);
  const show = (messages: readonly LogMessage[]) => output.show(search ? search.take(messages) : messages);
  const consumer: LogConsumer = {
    show: (messages) => show(untilFilter ? untilFilter.take(messages) : messages),
    warn: (text) => printWarnings(terminal, [text]),
    now: () => terminal.now(),
  };
  const read = (one: LogSelector, tail: number, signal?: AbortSignal) =>
    new ClusterLogReader(connection, one, { ...flags, tail, signal }, consumer).run();
  const isComplete = await (flags.follow && laterServices
    ? followAll(selector, flags.tail, laterServices, read)
    : read(selector, untilFilter ? TAIL_ALL : flags.tail));
  if (untilFilter) await show(untilFilter.end());
  if (search) await output.show(search.end());
  await output.finish();
  return !isComplete && output.count === 0 ? ExitCode.failure : ExitCode.success;
}

/** Follows logs, and those of later services from their beginning, until all have ended or one has failed. @returns whether nothing was missing */
async function followAll(
  first: LogSelector,
  tail: number,
  later: NonNullable<LogSources["laterServices"]>,
  read: (selector: LogSelector, tail: number, signal: AbortSignal) => Promise<boolean>,
): Promise<boolean> {
  const over = new AbortController();
  const readings: Promise<boolean>[] = [];
  let open = 0;
  const add = (reading: Promise<boolean>) => {
    readings.push(reading);
    open++;
    reading.then(
      () => --open === 0 && over.abort(),
      () => over.abort(),
    );
  };
  add(read(first, tail, over.signal));
  for await (const serviceIds of later(over.signal)) {
    add(read({ serviceIds, nodeIds: [], taskIds: [] }, TAIL_ALL, over.signal));
  }
  return (await Promise.all(readings)).every(Boolean);
}
