/** One run of the only manager: the real leader and dispatcher, with sessions and links to the simulated nodes. */
import { EventEmitter } from "node:events";
import { Metadata } from "@grpc/grpc-js";
import { AssignmentsMessage } from "../../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { AgentLinkService, type ManagerMessage } from "../../../src/api/generated/tswarm/v1/link.js";
import { systemClock as clock } from "../../../src/async/clock.js";
import { NODE_SERVICES } from "../../../src/manager/access/node-calls.js";
import { Dispatcher } from "../../../src/manager/dispatcher/dispatcher.js";
import type { LeaderContext } from "../../../src/manager/feature.js";
import { FEATURES } from "../../../src/manager/features.js";
import type { CheckLinks } from "../../../src/manager/link/link-service.js";
import { type CallContext, rememberCallContext } from "../../../src/rpc/server-call.js";
import { unavailable, unimplemented } from "../../../src/rpc/status-error.js";
import type { CallerIdentity } from "../../../src/security/identity.js";
import { admit } from "../../manager/admitted-nodes.js";
import { Leader, type LeaderOptions } from "../leader.js";
import type { SimulatedNode } from "./node.js";

export type ManagerOptions = Omit<LeaderOptions, "features" | "nodes" | "committed">;

const NODE_METHODS = new Map(NODE_SERVICES.flatMap(Object.values).map((method) => [method.path, method]));
const IDENTITY = { identify: ({ peer }) => ({ nodeId: peer, peer, role: NodeRole.WORKER }) } as CallerIdentity;
const HEARTBEAT_MS = 5000;
/** How long a message takes. It is the same for all, so that they stay in order. */
const WIRE_MS = 2;

export class SimulatedManager {
  readonly #options: ManagerOptions;
  readonly #leader: Leader;
  readonly #dispatcher: Dispatcher;
  /** The nodes that have a link, by id. */
  readonly #linked = new Map<string, SimulatedNode>();
  #isStopped = false;

  constructor(options: ManagerOptions) {
    const { nodeId, random } = options;
    this.#options = options;
    const nodes: LeaderContext["caller"] = {
      ask: async ({ path, requestSerialize, responseDeserialize }, request) =>
        responseDeserialize(await this.#askNode(request.nodeId, path, requestSerialize(request))),
      stream: ({ path }) => {
        throw unimplemented(`unknown method ${path}`);
      },
    };
    this.#leader = new Leader({ ...options, features: FEATURES, nodes, committed: () => {} });
    this.#dispatcher = new Dispatcher({
      ...{ store: this.#leader.store, clock, random: random.bytes, identity: IDENTITY },
      ...{ managerNodeId: nodeId, managerAddress: "192.0.2.1:2377" },
      amendments: FEATURES.all.flatMap(({ amendment }) => amendment ?? []),
    });
  }

  async start(): Promise<void> {
    const { work } = this.#leader;
    await work.start();
    this.#dispatcher.start();
    this.#dispatcher.follow(work.registrar.open(this.#options.nodeId, (ids) => this.#dispatcher.superseded(ids)));
    const checks = this.#checks;
    checks.follow(() => {
      for (const node of this.#linked.values()) node.followChecks(checks);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#dispatcher.stop();
    this.#leader.stop();
    for (const node of this.#linked.values()) {
      node.report = undefined;
      node.rows.linkDown();
    }
    this.#linked.clear();
  }

  /** Gives a node its session, and some time later its link. */
  async connect(node: SimulatedNode): Promise<void> {
    await admit(this.#leader.store, node.id, NodeRole.WORKER);
    const context = { peer: node.id } as CallContext;
    const session = (await this.#dispatcher.begin(context, node.description, () => true, node.name))!;
    node.followChecks(this.#checks);
    // A report that is lost with its manager is repeated to the next one.
    node.report = (taskId, status) =>
      this.#later(() => void this.#dispatcher.report(session, [{ taskId, status }]).catch(() => {}));
    node.worker.streamOpened();
    const assign = (message: AssignmentsMessage): void => {
      node.worker.apply(message);
      if (message.appliesTo === "") for (const [id, status] of node.worker.statuses()) node.report?.(id, status);
    };
    const send = (bytes: Buffer): void => this.#later(assign.bind(undefined, AssignmentsMessage.decode(bytes)));
    session.tellAssignments({ wrapping: "plain", blocked: false, send });
    const beat = (): void => {
      this.#dispatcher.beat(session);
      this.#later(beat, HEARTBEAT_MS);
    };
    beat();
    await clock.pause(this.#options.random.int(500));
    if (!this.#isStopped) this.#link(node);
  }

  /** Yields the responses to a call of tsctl. @throws StatusError */
  async *answer(path: string, request: Buffer): AsyncGenerator<Buffer> {
    await clock.pause(WIRE_MS);
    const method = NODE_METHODS.get(path);
    if (method) yield await this.#askNode(method.requestDeserialize(request).nodeId, path, request);
    else yield* this.#leader.answer(path, request, {});
  }

  get #checks(): CheckLinks {
    return FEATURES.all.flatMap((one) => this.#leader.work.partOf(one)?.routeChecks ?? [])[0]!;
  }

  #link(node: SimulatedNode): void {
    const call = Object.assign(new EventEmitter(), {
      metadata: new Metadata(),
      write: (message: ManagerMessage): true => {
        this.#later(() => node.rows.received(message));
        return true;
      },
      end: () => {},
    });
    rememberCallContext({ path: AgentLinkService.link.path, metadata: call.metadata, peer: node.id, isLocal: true });
    this.#leader.work.services.links.link!(call as never, () => {});
    this.#linked.set(node.id, node);
    node.followChecks(this.#checks);
    node.rows.linkUp({ send: (message) => this.#later(() => call.emit("data", message)) });
    const ingress = this.#options.state.all("network").filter(({ spec }) => spec?.ingress);
    node.rows.subscribe(new Set(ingress.map(({ id }) => id)));
  }

  async #askNode(nodeId: string, path: string, request: Buffer): Promise<Buffer> {
    await clock.pause(WIRE_MS + this.#options.random.int(200));
    const node = this.#linked.get(nodeId);
    if (!node) throw unavailable(`node ${nodeId} is not connected`);
    return node.answer(path, request);
  }

  #later(action: () => void, afterMs = WIRE_MS): void {
    clock.after(afterMs, () => this.#isStopped || action());
  }
}
