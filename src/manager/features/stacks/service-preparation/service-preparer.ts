/**
 * Asks the scheduler where a planned service would run, and has those nodes pull its images. It stores and reserves
 * nothing, so a service that no volume ties to a node may start on another one, and pull there.
 */

import { type Node, Service, type Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { ImageLookUpService } from "../../../../api/generated/tswarm/v1/image_look_up.js";
import type { PrepareSuccessorRequest, SuccessorProgress } from "../../../../api/generated/tswarm/v1/successors.js";
import { withRecords } from "../../../../model/images/service-images.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { writeRefusal } from "../../../../model/status/refusal.js";
import { tasksAtOnce } from "../../../../model/volumes/volume-use.js";
import { containerOf } from "../../../../model/workload.js";
import type { ResponseStream } from "../../../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, StatusError, unavailable } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { forEachNode } from "../../../access/own-call.js";
import { hostnameOf } from "../../../calls/names.js";
import { writtenSpec } from "../../../control/services.js";
import type { LeaderContext } from "../../../feature.js";
import { MAX_PLANNED_TASKS, placementView, plannedTask, planPlacement } from "../../../scheduler/plan-placement.js";
import { boundPlacement } from "../../../scheduler/planner-service.js";
import { withStoredCredentials } from "../../../task-rules/registry-credentials.js";
import { withoutTasksOf } from "../../../task-rules/without-tasks.js";
import { ImageResolver } from "../../images/tags/image-resolver.js";
import { planRestore } from "../../monitoring/history/release-rollback.js";
import { unpinnedRefusal } from "./unpinned-directories.js";

type Stream = ResponseStream<SuccessorProgress>;

/** Stands for a service that does not exist yet. No real id has a space in it. */
const NEW_SERVICE = Service.fromPartial({ id: "planned service" });
/** A node gives up a stalled pull by itself, so this limit only covers a node that hangs. */
const STALL_MS = 15 * 60_000;
const NOTE_INTERVAL_MS = 3000;

export class ServicePreparer {
  readonly #context: LeaderContext;
  readonly #resolver: ImageResolver;
  readonly #fetching = new Map<Stream, { readonly task: Task; readonly nodes: readonly Node[] }>();

  constructor(context: LeaderContext) {
    this.#context = context;
    this.#resolver = new ImageResolver(context.store, context.caller, context.nodeId);
  }

  async stop(): Promise<void> {
    for (const stream of this.#fetching.keys()) stream.end(unavailable("the leader of the managers has changed"));
  }

  /** Returns the tasks whose images a node is fetching, so that it may read those that the cluster keeps. */
  tasksFor(nodeId: string): readonly Task[] {
    return [...this.#fetching.values()].flatMap(({ task, nodes }) =>
      nodes.some(({ id }) => id === nodeId) ? task : [],
    );
  }

  /** @throws StatusError */
  async serve({ successor, withoutServiceIds }: PrepareSuccessorRequest, stream: Stream): Promise<void> {
    const service = await this.#serviceOf(successor);
    const refusal = this.#context.store.view((read) => unpinnedRefusal(read, service, withoutServiceIds));
    // For a rollback this is only a note, since the user cannot add the label to a release.
    if (refusal && successor?.$case === "write") throw failedPrecondition(refusal);
    if (refusal) stream.send({ note: refusal });
    const nodes = this.#context.store.view((read) =>
      this.#nodesFor(service, withoutTasksOf(read, [service.id, ...withoutServiceIds])),
    );
    const task = plannedTask(service);
    this.#fetching.set(stream, { task, nodes });
    stream.onClose(() => this.#fetching.delete(stream));
    if (containerOf(task.spec)) await forEachNode(nodes, (node) => this.#fetch(task, node, stream));
    stream.end();
  }

  /** Returns the service as it would be stored: with the digests and credentials that no client has. */
  async #serviceOf(successor: PrepareSuccessorRequest["successor"]): Promise<Service> {
    const { store } = this.#context;
    if (!successor) throw invalidArgument("invalid argument: the successor is missing");
    if (successor.$case === "restore") {
      const { spec, present } = store.view((read) => planRestore(read, successor.value));
      return { ...(present ?? NEW_SERVICE), spec: withStoredCredentials(spec, present) };
    }
    const options = successor.value;
    const stored = store.view((read) => read.get("service", options.serviceId));
    const written = withStoredCredentials(writtenSpec(options), stored);
    if (!written.task) throw invalidArgument("invalid argument: task spec is missing");
    const { records, report } = await this.#resolver.resolve({ written, stored, options });
    if (report.refusal) throw invalidArgument(report.refusal);
    return { ...(stored ?? NEW_SERVICE), spec: withRecords(written, records) };
  }

  #nodesFor(service: Service, read: StoreReader): readonly Node[] {
    const { clock, features } = this.#context;
    const view = placementView(read, clock.now(), features);
    const count = tasksAtOnce(service.spec);
    const { nodes, unplaced, reason } = planPlacement(view, service.spec!, Math.min(count ?? 0, MAX_PLANNED_TASKS), {
      serviceId: service.id,
      placeBound: features.binding && boundPlacement(service, new Set(), view, read, features.binding),
    });
    // A global service leaves out the nodes that do not fit.
    if (count === undefined ? nodes.length === 0 : unplaced > 0)
      throw failedPrecondition(reason ?? writeRefusal({ kind: "no-node" }));
    return nodes.flatMap(({ nodeId }) => read.get("node", nodeId) ?? []);
  }

  async #fetch(task: Task, node: Node, stream: Stream): Promise<void> {
    const onNode = (text: string) => `node ${hostnameOf(node)}: ${text}`;
    if (!isTswarmAgent(node.description))
      return void stream.send({ note: onNode("it runs Docker, and pulls only when the task starts") });
    const request = { nodeId: node.id, container: containerOf(task.spec) };
    const { caller, clock } = this.#context;
    let nextNoteMs = 0;
    try {
      for await (const { text } of caller.stream(ImageLookUpService.fetch, [request], STALL_MS)) {
        if (!this.#fetching.has(stream)) return;
        if (clock.now() < nextNoteMs) continue;
        nextNoteMs = clock.now() + NOTE_INTERVAL_MS;
        stream.send({ note: onNode(text) });
      }
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      throw failedPrecondition(onNode(error.message));
    }
  }
}
