/** Serves the deployments of one leader's term: stores them, runs them stack by stack, and reports to clients. */

import { setMaxListeners } from "node:events";
import { status } from "@grpc/grpc-js";
import {
  Deployment,
  type DeploymentPlan,
  type FollowDeploymentRequest,
  type FollowDeploymentResponse,
  type ListDeploymentsResponse,
  Deployment_State as State,
  type SubmitDeploymentRequest,
  type UndoTarget,
} from "../../../../api/generated/tswarm/v1/deployments.js";
import type { Author } from "../../../../api/generated/tswarm/v1/history.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { isOver, isPruning } from "../../../../model/stacks/deployments.js";
import { adoptedUpdates, undoTargets } from "../../../../rollout/undo-plan.js";
import { notFound, StatusError, unavailable, unimplemented } from "../../../../rpc/status-error.js";
import type { StoreEvent } from "../../../../store/change.js";
import { isTermOver } from "../../../calls/write-error.js";
import { checkDeployingClient } from "../../../cluster-level.js";
import { allManagersRunTswarm } from "../../../docker-guards/docker-managers.js";
import type { LeaderContext, LeaderPart } from "../../../feature.js";
import { addExtension } from "../../../resource-records.js";
import { certificateOf } from "./author-connection.js";
import { checkPlan } from "./plan-check.js";
import { DEPLOYMENTS, deploymentsOf, expiredRecords, openDeployments, PLAN_PARTS, partsOf } from "./records.js";
import { RollbackChecks } from "./rollback-checks.js";
import { DeploymentSession } from "./session.js";
import { limitedPlan } from "./stack-records.js";
import { StackRunner } from "./stack-runner.js";
import { stackStatuses } from "./stack-status.js";
import { unwatchedServiceIds } from "./unwatched-services.js";

const FOLLOW_MS = 5000;
/** The limit on the open deployments of a stack. The runner ends all but two of them as soon as it can. */
const MAX_OPEN = 8;

export class LeaderDeployments implements LeaderPart {
  readonly #context: LeaderContext;
  readonly #term = new AbortController();
  readonly #runners = new Map<string, { readonly runner: StackRunner; readonly served: Promise<void> }>();
  readonly #sessions = new Map<string, DeploymentSession>();
  /** The deployments whose plans are being stored. */
  readonly #storing = new Set<string>();
  readonly #rollbackChecks: RollbackChecks;
  #unwatch: (() => void) | undefined;

  constructor(context: LeaderContext) {
    this.#context = context;
    this.#rollbackChecks = new RollbackChecks(context);
    // Each client that follows a deployment adds a listener to this signal.
    setMaxListeners(0, this.#term.signal);
  }

  start(): void {
    const { store } = this.#context;
    this.#unwatch = store.watch([DEPLOYMENTS.selector], (events) => this.#noticed(events));
    for (const { stack } of store.view(openDeployments)) this.#serve(stack);
    this.#removeExpired();
  }

  async stop(): Promise<void> {
    this.#term.abort();
    this.#unwatch?.();
    for (const { runner } of this.#runners.values()) runner.wake();
    await Promise.all([...this.#runners.values()].map(({ served }) => served));
  }

  /** @throws StatusError */
  async submit(request: SubmitDeploymentRequest, author: Author | undefined): Promise<void> {
    const { store, nodeId } = this.#context;
    const { id } = request;
    const given = checkPlan(request);
    const { stack, origin } = given;
    if (store.view((read) => DEPLOYMENTS.get(read, id))) return;
    if (this.#storing.has(id)) throw unavailable("the deployment is still being stored");
    const certificate = store.view((read) => {
      // Of the deployments from files, only one with --images-only makes no new attempt at unchanged services.
      const isImagesOnly = !given.retries && !origin?.restores;
      if (!isImagesOnly) checkDeployingClient(read, request.clientLevel);
      // Such a manager would drop the deployment on becoming the leader, and would show its plan to watchers.
      if (!allManagersRunTswarm(read, nodeId))
        throw unimplemented(
          "the managers cannot run the deployment themselves, because one of them runs Docker or has not said what it runs",
        );
      if (openDeployments(read, stack).length >= MAX_OPEN)
        throw new StatusError(status.RESOURCE_EXHAUSTED, `too many deployments of ${stack} at once; try again`);
      return certificateOf(read, author);
    });
    const certificateId = certificate?.id ?? "";
    const superseded = this.#inheritedUndo(given, certificate?.limit && certificateId);
    const unwatched = given.isDefaultUndo
      ? store.view((read) => unwatchedServiceIds(read, stack, store.clock.now()))
      : [];
    const adopted = given.rollsBack ? adoptedUpdates(given, unwatched) : [];
    const inherited = [...superseded, ...adopted.filter(({ id }) => !superseded.some((one) => one.id === id))];
    const whole = superseded.length > 0 ? this.#withInheritedRecord(given) : given;
    const allowed = certificate?.limit ? store.view((read) => limitedPlan(read, whole)) : whole;
    const parts = partsOf(id, { ...allowed, inherited, certificateId });
    this.#storing.add(id);
    try {
      for (const part of parts) {
        await store.update((tx) => {
          for (const { kind } of [PLAN_PARTS, DEPLOYMENTS]) addExtension(tx, kind);
          PLAN_PARTS.put(tx, part);
          const deployment = Deployment.fromPartial({ stack, id, author, time: tx.now, restores: origin?.restores });
          if (part === parts.at(-1)) DEPLOYMENTS.put(tx, deployment);
        });
      }
    } finally {
      this.#storing.delete(id);
    }
  }

  /** @throws StatusError */
  async follow(request: FollowDeploymentRequest): Promise<FollowDeploymentResponse> {
    const { id, stack, cursor, hasSeenFailure, interrupts, cancels = false } = request;
    const { store, raft } = this.#context;
    const find = (): Deployment => {
      if (this.#term.signal.aborted) throw unavailable("the leader of the managers has changed");
      const found = store.view((read) => DEPLOYMENTS.get(read, id));
      if (found?.stack !== stack)
        throw notFound(
          `the managers no longer have a record of this deployment of ${stack}; to see how it ended, run "tsctl stack history ${stack}"`,
        );
      // The state comes from the store, so that a failover cannot take it back. The changes are the latest.
      const running = this.#runners.get(stack)?.runner.running?.deployment;
      return running?.id === id ? { ...found, changes: running.changes } : found;
    };
    const hasEnded = isOver(find());
    const session = this.#sessionOf(id);
    session.keepAlive();
    const isNewEnd = (interrupts && !session.isInterrupted) || (cancels && !session.isCancelled);
    if (isNewEnd || (hasSeenFailure && !session.hasSeenFailure)) {
      session.isInterrupted ||= interrupts;
      session.isCancelled ||= cancels;
      session.hasSeenFailure ||= hasSeenFailure;
      this.#runners.get(stack)?.runner.wake();
    }
    const prefix = `${raft.leadership.term}/`;
    const seen = cursor.startsWith(prefix) ? Number(cursor.slice(prefix.length)) : -1;
    if (!hasEnded) await session.news.after(seen, this.#term.signal, FOLLOW_MS);
    const deployment = find();
    if (isOver(deployment)) this.#sessions.delete(id);
    const reports = session.reportsAfter(seen);
    // COMPAT(0.7.0): without isCancelling, its tsctl interrupts the deployment that it has asked to cancel.
    return { deployment, reports, cursor: prefix + session.news.count, isCancelling: session.isCancelled };
  }

  async list(stack: string): Promise<ListDeploymentsResponse> {
    const { store } = this.#context;
    const entries = store
      .view((read) => deploymentsOf(read, stack))
      .map((deployment) => ({
        deployment,
        services: (deployment.state === State.RUNNING && this.#sessions.get(deployment.id)?.services) || [],
      }));
    const statuses = store.view((read) => stackStatuses(read, stack, store.clock.now()));
    return { entries, stacks: await Promise.all(statuses.map((one) => this.#rollbackChecks.checked(one))) };
  }

  /**
   * Lists what a new deployment must also undo of the one that it supersedes, if both roll back on failure.
   * @param limitedId the id of the new one's certificate if it is limited, and so cannot undo another author's writes
   */
  #inheritedUndo({ stack, rollsBack }: DeploymentPlan, limitedId: string | undefined): readonly UndoTarget[] {
    const { plan, deployment } = this.#runners.get(stack)?.runner.running ?? {};
    if (!rollsBack || !plan?.rollsBack || (limitedId && limitedId !== plan.certificateId)) return [];
    return isPruning(deployment!) ? [] : undoTargets(plan, deployment!.changes);
  }

  /** An undo that includes the superseded deployment returns to the checkout from before that one. */
  #withInheritedRecord(plan: DeploymentPlan): DeploymentPlan {
    const earlier = this.#runners.get(plan.stack)?.runner.running?.plan.record?.undone;
    const undone = plan.record?.undone ?? plan.record?.begun;
    if (!earlier || !undone) return plan;
    return { ...plan, record: { ...plan.record!, undone: { ...undone, checkout: earlier.checkout } } };
  }

  #noticed(events: readonly StoreEvent[]): void {
    for (const event of events) {
      if (event.kind !== "resource") continue;
      const deployment = DEPLOYMENTS.of(event.object);
      this.#sessions.get(deployment.id)?.news.wake();
      if (event.action === "remove") this.#sessions.delete(deployment.id);
      else if (event.action === "create") setImmediate(() => this.#serve(deployment.stack));
      else if (isOver(deployment)) setImmediate(() => this.#removeExpired());
    }
  }

  #serve(stack: string): void {
    if (this.#term.signal.aborted) return;
    this.#runners.get(stack)?.runner.wake();
    getOrAdd(this.#runners, stack, () => {
      const runner = new StackRunner(this.#context, stack, (id) => this.#sessionOf(id));
      return { runner, served: runner.serve(this.#term.signal).then(() => void this.#runners.delete(stack)) };
    });
  }

  /** Removes expired records. After a failure, the next call removes them. */
  #removeExpired(): void {
    const { store, log } = this.#context;
    if (this.#term.signal.aborted) return;
    const ids = store.view((read) => expiredRecords(read, store.clock.now(), (id) => this.#storing.has(id)));
    store
      .batch(ids, (tx, id) => tx.get("resource", id) && tx.remove("resource", id))
      .catch((error: Error) => {
        if (!isTermOver(error)) log(`cannot remove the records of ended deployments: ${error.message}`, "warning");
      });
  }

  #sessionOf(id: string): DeploymentSession {
    return getOrAdd(this.#sessions, id, () => new DeploymentSession(this.#context.clock));
  }
}
