/** Publishes the rows of this node's own tasks and of its ingress sandbox, each with a later revision than the one before. */
import type { EndpointState } from "../../../api/generated/tswarm/v1/link.js";
import { rotatedRow } from "../../../model/readiness/rotation.js";
import type { EndpointDirectory } from "../../cluster-view.js";
import type { IngressFacts } from "../data-plane/data-plane-protocol.js";
import type { LocalTask } from "../local-task.js";
import { endpointId, ingressEndpoint, type RowAnnouncer, type RowOwner, taskEndpoints } from "./endpoint-rows.js";
import { OwnRotation } from "./own-rotation.js";

export class RowPublisher {
  readonly rotation: OwnRotation;
  readonly #directory: EndpointDirectory;
  readonly #owner: RowOwner;
  readonly #now: () => number;
  /** The Lamport time of the newest key of encrypted networks with which this node receives; 0 while it has none. */
  networkKey = 0;
  #revision = 0;

  /**
   * Creates a publisher whose revisions are based on the wall clock.
   * @param now returns the wall-clock time, so that the rows of an earlier run have lower revisions even if nothing is known of that run
   */
  constructor(directory: EndpointDirectory, owner: RowOwner, now: () => number) {
    this.#directory = directory;
    this.#owner = owner;
    this.#now = now;
    this.rotation = new OwnRotation(
      () => directory.view().endpoints.values(),
      now,
      () => directory.view().services.values(),
    );
  }

  /** The revision of the newest row. */
  get revision(): number {
    return this.#revision;
  }

  /** Continues after an earlier run, whose clock may have been ahead of the present one. */
  continueAfter(revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
  }

  /** Publishes a task's rows. Resolves when the other nodes have applied them, or when the deadline has passed. */
  async publishTask(task: LocalTask, state: EndpointState, deadlineMs: number): Promise<void> {
    await this.confirmTask(task, state, deadlineMs);
  }

  /** Does the same as {@link publishTask}. @returns false when the deadline has passed first */
  async confirmTask(task: LocalTask, state: EndpointState, deadlineMs: number): Promise<boolean> {
    const rows = taskEndpoints(task, state, this.#nextRevision(), this.#announcer);
    const standing = this.rotation.of(task.id);
    const outcomes = await Promise.all(
      rows.map((row) => this.#directory.publish(rotatedRow(row, standing), deadlineMs)),
    );
    return !outcomes.includes("deadline");
  }

  withdrawTask({ id, attachments }: LocalTask): void {
    for (const { networkId, taskId = id } of attachments) this.#directory.withdraw(endpointId(taskId, networkId));
  }

  publishIngress(ingress: IngressFacts): void {
    void this.#directory.publish(ingressEndpoint(ingress, this.#nextRevision(), this.#announcer), 0);
  }

  withdrawIngress({ networkId }: IngressFacts): void {
    this.#directory.withdraw(endpointId(this.#owner.nodeId, networkId));
  }

  get #announcer(): RowAnnouncer {
    return { ...this.#owner, networkKey: this.networkKey };
  }

  #nextRevision(): number {
    this.#revision = Math.max(this.#revision + 1, this.#now());
    return this.#revision;
  }
}
