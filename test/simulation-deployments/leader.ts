/** One term of the real leader with all of its features, on a log without Raft. Terms share only the committed state. */
import { EventEmitter } from "node:events";
import { Metadata, type MethodDefinition, type ServiceDefinition, status } from "@grpc/grpc-js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { AgentLinkService } from "../../src/api/generated/tswarm/v1/link.js";
import { systemClock as clock } from "../../src/async/clock.js";
import type { Log } from "../../src/log/log.js";
import { ExternalAuthority } from "../../src/manager/ca/external/external-authority.js";
import type { ControlContext } from "../../src/manager/control/context.js";
import { controlService } from "../../src/manager/control/control-service.js";
import { causes } from "../../src/manager/events/authors.js";
import type { Features, LeaderContext, MemberPart } from "../../src/manager/feature.js";
import { FEATURES } from "../../src/manager/features.js";
import { CORE_RPCS } from "../../src/manager/leadership/core-rpcs.js";
import { LeaderTerm } from "../../src/manager/leadership/leader-term.js";
import { newCluster } from "../../src/manager/new-cluster.js";
import type { PendingRestore } from "../../src/manager/state-restore.js";
import { type Raft, RaftError } from "../../src/raft/node/raft.js";
import { rememberCallContext } from "../../src/rpc/server-call.js";
import { StatusError, unavailable } from "../../src/rpc/status-error.js";
import type { CallerIdentity } from "../../src/security/identity.js";
import type { CommittedState } from "../../src/store/committed-state.js";
import type { Acceptance, Proposal, Proposer } from "../../src/store/proposer.js";
import { Store } from "../../src/store/store.js";
import { SeededRandom } from "../simulation/random.js";
import { EPOCH_MS } from "./virtual-process.js";

export interface LeaderOptions {
  readonly state: CommittedState;
  readonly term: number;
  readonly nodeId: string;
  readonly features: Features;
  readonly random: SeededRandom;
  readonly nodes: LeaderContext["caller"];
  readonly log: Log;
  /** Is called after each commit, before its writer learns of it. */
  readonly committed: () => void;
  /** Set for the first term after a recovery. */
  readonly pendingRestore?: PendingRestore | undefined;
}

export interface Caller {
  readonly nodeId?: string;
}

type Failure = { readonly code: number; readonly details: string };
type Handler = (call: object, answer: (error: Failure | null, response: unknown) => void) => void;

const COMMIT_MS = 3;
const defaults = { heartbeatPeriodMs: 5000, dataPathPort: 4789 };
const CLUSTER = newCluster({ defaults, random: new SeededRandom(0).bytes, nowMs: EPOCH_MS, features: FEATURES });

export class Leader implements Proposer {
  readonly term: number;
  readonly store: Store;
  readonly work: LeaderTerm;
  nextVersion: number | undefined;
  readonly #committed: () => void;
  readonly #members: readonly (MemberPart | undefined)[];
  readonly #methods = new Map<string, readonly [MethodDefinition<unknown, unknown>, Handler]>();
  readonly #calls = new Set<EventEmitter>();

  constructor({ state, term, nodeId, features, random, nodes, log, committed, pendingRestore }: LeaderOptions) {
    this.term = term;
    this.nextVersion = state.version + 1;
    this.#committed = committed;
    const store = new Store(this, clock, { state });
    this.store = store;
    const members = [{ raftId: 1n, nodeId, address: "192.0.2.1:2377", isLeader: true, isSelf: true }];
    const raft = {
      id: 1n,
      leadership: { term },
      members: () => members,
      peers: () => [],
      status: () => ({ members, machine: { lastIndex: state.version } }),
    } as unknown as Raft<unknown>;
    const external = new ExternalAuthority({ clock, own: () => undefined });
    const common = { store, clock, random: random.bytes, nodeId, features, log, causeOf: causes(store, nodeId) };
    const control: ControlContext = {
      ...common,
      raft: {
        isMember: (id) => id === nodeId,
        canRemove: () => true,
        readBarrier: async () => {},
        leaderlessMs: () => 0,
      },
      authorities: external,
      leaderPart: (feature) => this.work.partOf(feature),
      clusterPorts: [],
    };
    const identity = { identify: ({ peer }) => ({ nodeId: peer, role: NodeRole.WORKER }) } as CallerIdentity;
    const context = { ...common, raft, identity, control };
    this.#members = features.all.map((feature) => feature.member?.(context));
    const recovery = pendingRestore && { pendingRestore, isFirst: true };
    this.work = new LeaderTerm({ ...context, ...recovery, defaults, external, newCluster: CLUSTER });
    Object.assign(this.work.services.nodeCalls, nodes);
    this.#serve(ControlService, controlService(control));
    for (const rpc of CORE_RPCS) this.#serve(rpc.definition, { ...this.work.handlersOf(rpc) });
    for (const [at, { rpcs = [] }] of features.all.entries()) {
      for (const rpc of rpcs)
        this.#serve(rpc.definition, { ...this.work.handlersOf(rpc), ...rpc.onEveryManager?.(this.#members[at]!) });
    }
  }

  refusal(): Error {
    return new RaftError("not-leader", "this manager is not the leader");
  }

  propose(proposal: Proposal): Acceptance {
    this.nextVersion = proposal.version + 1;
    const applied = new Promise<void>((resolve, reject) =>
      clock.after(COMMIT_MS, () => {
        if (this.nextVersion !== undefined) {
          proposal.apply(proposal);
          this.#committed();
        }
        if (this.nextVersion !== undefined) resolve();
        else reject(new RaftError("outcome-unknown", "leadership was lost"));
      }),
    );
    return { accepted: true, applied };
  }

  /** Links a fake host for a moment, to say that it forwards no clients. */
  publishNoRows(nodeId: string): void {
    const call = Object.assign(new EventEmitter(), { metadata: new Metadata(), write: () => true, end: () => {} });
    rememberCallContext({ path: AgentLinkService.link.path, metadata: call.metadata, peer: nodeId, isLocal: true });
    this.work.services.links.link!(call as never, () => {});
    call.emit("data", { message: { $case: "update", value: { complete: true, endpoints: [], removedIds: [] } } });
    call.emit("cancelled");
  }

  /** Loses the writes and the calls in flight. */
  stop(): void {
    this.nextVersion = undefined;
    const reason = unavailable("this manager is no longer the leader");
    for (const call of this.#calls) call.emit("error", { code: reason.code, details: reason.message });
    for (const part of this.#members) part?.stop();
    void this.work.stop(reason);
  }

  /** Yields the responses to a call. @throws StatusError */
  async *answer(path: string, bytes: Buffer, { nodeId: peer = "" }: Caller): AsyncGenerator<Buffer> {
    const [method, handler] = this.#methods.get(path) ?? [];
    if (!method || !handler) throw new StatusError(status.UNIMPLEMENTED, `unknown method ${path}`);
    const queue: (Buffer | Failure | "end")[] = [];
    const push = (item: (typeof queue)[number]): true => {
      queue.push(item);
      call.emit("queued");
      return true;
    };
    const call = Object.assign(new EventEmitter().on("error", push), {
      request: method.requestDeserialize(bytes),
      metadata: new Metadata(),
      write: (response: unknown) => push(method.responseSerialize(response)),
      end: () => push("end"),
    });
    rememberCallContext({ path, metadata: call.metadata, peer, isLocal: true });
    this.#calls.add(call);
    handler(call, (error, response) => (error ? push(error) : call.write(response)));
    try {
      for (let item = queue.shift(); item !== "end"; item = queue.shift()) {
        if (!item) await new Promise((resolve) => call.once("queued", resolve));
        else if ("code" in item) throw new StatusError(item.code, item.details);
        else yield item;
      }
    } finally {
      this.#calls.delete(call);
      call.emit("cancelled");
    }
  }

  #serve(definition: ServiceDefinition, handlers: Readonly<Record<string, unknown>>): void {
    for (const [name, method] of Object.entries(definition))
      this.#methods.set(method.path, [method, handlers[name] as Handler]);
  }
}
