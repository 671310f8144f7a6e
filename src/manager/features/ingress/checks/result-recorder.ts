/** Copies the results of route checks from the rows of nodes to their tasks, where updates and clients read them. */
import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { type Endpoint, EndpointState } from "../../../../api/generated/tswarm/v1/link.js";
import { timestampOf } from "../../../../api/time.js";
import type { Log } from "../../../../log/log.js";
import { oneLine } from "../../../../log/one-line.js";
import { resultsLabel } from "../../../../model/ingress/check-results.js";
import { MAX_NAMED_ROUTES } from "../../../../model/ingress/http-routes.js";
import { CHECK_RESULTS_LABEL } from "../../../../model/labels/task-label.js";
import { awaitedChecks } from "../../../../model/updates/awaited-checks.js";
import type { Store } from "../../../../store/store.js";
import type { Transaction } from "../../../../store/transaction.js";
import { Coalescer } from "../../../link/coalescer.js";
import { hasEnded, isWanted } from "../../../task-rules/task-life.js";

const GATHER_MS = 5;
const RETRY_MS = 5000;
const MAX_NAME_LENGTH = 64;
const MAX_URL_LENGTH = 500;

export class ResultRecorder {
  readonly #store: Store;
  readonly #log: Log;
  /** The labels that are not in the store yet, by task id. */
  readonly #unwritten = new Map<string, string | undefined>();
  readonly #flush = new Coalescer(GATHER_MS, () => void this.#write());
  readonly #retry = new Coalescer(RETRY_MS, () => void this.#write());

  constructor(store: Store, log: Log) {
    this.#store = store;
    this.#log = log;
  }

  /** @param row one on the ingress network */
  published(nodeId: string, { taskId, state, checks }: Endpoint): void {
    // Until its checks begin, a task keeps what it was assigned with. One that serves without any is not checked.
    if (!checks && state !== EndpointState.ENDPOINT_ACTIVE) return;
    const task = this.#store.view((read) => read.get("task", taskId));
    if (task?.nodeId !== nodeId) return;
    const label = resultsLabel(
      (checks?.results ?? [])
        .slice(0, MAX_NAMED_ROUTES + 1)
        .map((one) => ({ ...one, route: oneLine(one.route, MAX_NAME_LENGTH), url: oneLine(one.url, MAX_URL_LENGTH) })),
    );
    if (!changes(task, label) && !this.#unwritten.has(taskId)) return;
    this.#unwritten.set(taskId, label);
    this.#flush.trigger();
  }

  /** The next leader gets all rows again. */
  stop(): void {
    this.#unwritten.clear();
    this.#flush.stop();
    this.#retry.stop();
  }

  async #write(): Promise<void> {
    const labels = [...this.#unwritten];
    try {
      await this.#store.batch(labels, (tx, [taskId, label]) => record(tx, taskId, label, this.#store.clock.now()));
      for (const [taskId, label] of labels) if (this.#unwritten.get(taskId) === label) this.#unwritten.delete(taskId);
    } catch (error) {
      this.#log(`cannot store the results of route checks: ${(error as Error).message}`);
      if (this.#unwritten.size > 0) this.#retry.trigger();
    }
  }
}

/** What a task answers while it stops is no result of its version. */
function changes(task: Task, label: string | undefined): boolean {
  return isWanted(task) && !hasEnded(task) && task.annotations?.labels[CHECK_RESULTS_LABEL] !== label;
}

function record(tx: Transaction, taskId: string, label: string | undefined, nowMs: number): void {
  const task = tx.get("task", taskId);
  if (!task?.annotations || !changes(task, label)) return;
  const { [CHECK_RESULTS_LABEL]: _before, ...others } = task.annotations.labels;
  const labels = label === undefined ? others : { ...others, [CHECK_RESULTS_LABEL]: label };
  const next = { ...task, annotations: { ...task.annotations, labels } };
  // An update counts its delay, its monitoring and its progress from the time at which the task has come up.
  const comesUp = awaitedChecks(task, false).length > awaitedChecks(next, false).length;
  tx.update("task", comesUp ? { ...next, status: { ...next.status!, appliedAt: timestampOf(nowMs) } } : next);
}
