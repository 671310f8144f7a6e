/** Follows the logs of the stack, the service or the task that a route names, also of tasks that have ended. */

import { setTimeout as pause } from "node:timers/promises";
import type { LogMessage, LogSelector } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { tailOf } from "../../model/logs/log-protocol.js";
import { hasEnded } from "../../model/task-states.js";
import { NotFoundError } from "../../operations/failure.js";
import { ClusterLogReader } from "../../operations/logs/cluster-log-reader.js";
import { type LogLine, logLine, type NewLine, notice } from "./log-lines.js";
import { sendDownload, sendRange } from "./log-range.js";
import { cut, routeService, routeTask, stackServices } from "./objects.js";
import { searchOf } from "./paging.js";
import type { FollowedPart, ViewContext } from "./view.js";

/** The number of earlier lines that the tasks share. A search goes through ten times as many. */
const TAIL_LINES = 500;
const SEARCHED_LINES = 10 * TAIL_LINES;
/** Lines are sent at this interval, and no more than a tail's worth at once: a flood must neither freeze the tab nor make the log lag. */
const INTERVAL_MS = 200;
/** After this many intervals without a line the page is told that there is none. */
const EMPTY_INTERVALS = 5;
/** A stack is checked for new services after this many intervals. Each addition needs another subscription. */
const ADDITION_INTERVALS = 5;
const MAX_ADDITIONS = 20;

/** Holds the newest lines until they are sent, and counts those that it had to drop. */
export class PendingLines {
  #lines: NewLine[] = [];
  #dropped = 0;
  #count = 0;

  add(lines: readonly NewLine[]): void {
    const all = this.#lines.concat(lines);
    this.#dropped += Math.max(0, all.length - TAIL_LINES);
    this.#lines = all.slice(-TAIL_LINES);
  }

  take(): readonly LogLine[] {
    const text = `${this.#dropped} lines are left out, because they came too fast; to see all lines, run "tsctl service logs"`;
    const lines = this.#dropped > 0 ? [notice(text, this.#lines[0]!.timeMs), ...this.#lines] : this.#lines;
    this.#lines = [];
    this.#dropped = 0;
    return lines.map((line) => ({ ...line, number: ++this.#count }));
  }
}

export const LOGS_PART: FollowedPart = {
  async follow(context, send, signal) {
    const { route, snapshot, now } = context;
    const task = route.view === "task" ? routeTask(context) : undefined;
    const stack = route.view === "services" ? route.stack : undefined;
    const idsOfStack = (): string[] => (stack ? stackServices(snapshot(), stack).map(({ id }) => id) : []);
    const serviceIds = stack ? idsOfStack() : task ? [] : [routeService(context).id];
    if (stack && serviceIds.length === 0) throw new NotFoundError(`the stack ${stack} has no services`);
    const selector = { serviceIds, nodeIds: [], taskIds: task ? [task.id] : [] };
    if (route.download) return sendDownload({ ...context, selector, send, signal });
    if (route.since || route.until) return sendRange({ ...context, selector, send, signal });
    const pending = new PendingLines();
    const warn = (text: string): void => pending.add([notice(cut(text), now())]);
    const reading = { ...context, pending, warn, signal, follow: !(task && hasEnded(task)) };
    const first = readLines(reading, selector);
    let isOver = false;
    void Promise.allSettled([first]).then(() => {
      isOver = true;
    });
    const known = new Set(serviceIds);
    for (let round = 1, isLast = false, additions = 0; !isLast; round++) {
      await pause(INTERVAL_MS);
      isLast = isOver;
      // A deployment adds services, and the job of a migration.
      const added = isLast || round % ADDITION_INTERVALS !== 0 ? [] : idsOfStack().filter((id) => !known.has(id));
      for (const id of added) known.add(id);
      if (added.length > 0 && ++additions > MAX_ADDITIONS)
        warn("services were added to the stack, and their logs are not shown; to see those logs, reload the page");
      else if (added.length > 0) {
        readLines(reading, { ...selector, serviceIds: added }).catch((error: Error) => warn(error.message));
      }
      const lines = pending.take();
      if (lines.length > 0 || isLast || round === EMPTY_INTERVALS) await send(lines);
    }
    await first;
  },
};

interface Reading extends ViewContext {
  readonly pending: PendingLines;
  readonly warn: (text: string) => void;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

function readLines(reading: Reading, selector: LogSelector): Promise<boolean> {
  const { route, connection, snapshot, now, pending, warn, follow, signal } = reading;
  const tasks = selector.serviceIds.reduce((sum, id) => sum + (snapshot().tasksByService.get(id)?.length ?? 0), 0);
  const tail = tailOf(Math.floor((route.q ? SEARCHED_LINES : TAIL_LINES) / Math.max(1, tasks)));
  const matches = searchOf(route);
  const show = async (messages: readonly LogMessage[]): Promise<void> => {
    const lines = messages.map((message) => logLine(snapshot(), message));
    pending.add(lines.filter((line) => matches(() => [line.task, line.text])));
  };
  // Node warns when one signal has more than ten listeners.
  const options = { follow, tail, since: undefined, signal: AbortSignal.any([signal]) };
  return new ClusterLogReader(connection, selector, options, { show, warn, now }).run();
}
