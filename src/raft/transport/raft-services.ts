/** The gRPC services that other members call. They are registered before the member runs, and stay registered while it does not. */
import { type ServiceDefinition, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  ProcessRaftMessageRequest,
  type ProcessRaftMessageResponse,
  RaftService,
  type ResolveAddressRequest,
} from "../../api/generated/docker/swarmkit/v1/raft.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Message, MessageType } from "../../api/generated/raftpb/raft.js";
import { type RaftBatchReceipt, RaftTransportService } from "../../api/generated/tswarm/v1/raft.js";
import type { TimerClock } from "../../async/clock.js";
import {
  bidirectional,
  type CallContext,
  clientStream,
  type DefectLog,
  type ResponseStream,
  unary,
} from "../../rpc/server-call.js";
import {
  aborted,
  invalidArgument,
  notFound,
  permissionDenied,
  StatusError,
  unavailable,
} from "../../rpc/status-error.js";
import { type CallerIdentity, unauthorizedRole } from "../../security/identity.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { systemRaftClock } from "../node/clock.js";
import { IncomingMessages } from "./incoming-messages.js";
import { MAX_BATCH_BYTES } from "./limits.js";
import { asBytes, memberRemoved } from "./peer-channel.js";
import { type MemberAddressResolver, Senders } from "./senders.js";
import { type Download, openDownload, openSwarmKitDownload, single, withoutData } from "./snapshot-download.js";
import type { TransportHandler } from "./transport.js";

export interface RaftServicesOptions extends MemberAddressResolver {
  /**
   * Checks whether the caller may speak for a member.
   * @param from the member, or NOBODY when the call is not from a particular one
   * @throws StatusError when the caller may not speak for it
   */
  readonly authorize?: (context: CallContext, from: MemberId) => void;
  /** Called when a member has opened a stream to this one. */
  readonly heardOf?: (id: MemberId) => void;
  readonly log: DefectLog;
  readonly clock?: TimerClock;
}

/** The arguments for `server.addService`. */
export interface RegisteredService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** Requests are decoded by hand, so that an oversized or malformed one gets a specific error. */
const RAW_TRANSPORT: ServiceDefinition = {
  messages: { ...RaftTransportService.messages, requestDeserialize: asBytes },
  snapshot: { ...RaftTransportService.snapshot, requestDeserialize: asBytes },
};
const RAW_RAFT: ServiceDefinition = {
  ...RaftService,
  processRaftMessage: { ...RaftService.processRaftMessage, requestDeserialize: asBytes },
  streamRaftMessage: { ...RaftService.streamRaftMessage, requestDeserialize: asBytes },
};

export class RaftServices {
  readonly #options: RaftServicesOptions;
  readonly #clock: TimerClock;
  readonly #streams = new Set<ResponseStream<RaftBatchReceipt>>();
  #handler: TransportHandler | undefined;
  readonly #senders: Senders;

  constructor(options: RaftServicesOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemRaftClock;
    this.#senders = new Senders(this.#clock, options);
  }

  /** Sets the member that handles the calls, or none. Streams to an earlier one are closed. */
  setHandler(handler: TransportHandler | undefined): void {
    this.#handler = handler;
    this.#senders.begin();
    for (const stream of [...this.#streams]) stream.end(NOT_RUNNING);
  }

  /** The service tswarm.v1.RaftTransport, which tswarm's managers use. */
  get transport(): RegisteredService {
    const { log } = this.#options;
    return {
      definition: RAW_TRANSPORT,
      implementation: {
        messages: bidirectional<Buffer, RaftBatchReceipt>((stream) => this.#messages(stream), log),
        snapshot: clientStream<Buffer, object>(async (requests, context) => {
          const handler = this.#running();
          await this.#receive(handler, await openDownload(requests), context);
          return {};
        }, log),
      },
    };
  }

  /** The service docker.swarmkit.v1.Raft, which SwarmKit's managers use. */
  get raft(): RegisteredService {
    const { log } = this.#options;
    return {
      definition: RAW_RAFT,
      implementation: {
        processRaftMessage: unary<Buffer, ProcessRaftMessageResponse>(async (bytes, context) => {
          const handler = this.#running();
          const message = decodeMessage(bytes);
          if (message) await this.#receive(handler, { message, chunks: single(dataOf(message)) }, context);
          return {};
        }, log),
        streamRaftMessage: clientStream<Buffer, object>(async (requests, context) => {
          const handler = this.#running();
          const download = await openSwarmKitDownload(requests);
          if (download) await this.#receive(handler, download, context);
          return {};
        }, log),
        resolveAddress: unary(({ raftId }: ResolveAddressRequest, context) => {
          this.#running();
          this.#options.authorize?.(context, NOBODY);
          const addr = this.#options.resolveAddress(raftId);
          if (addr === undefined) throw notFound(`member ${BigInt(raftId).toString(16)} not found`);
          return { addr };
        }, log),
      },
    };
  }

  #messages(stream: ResponseStream<RaftBatchReceipt>): IncomingMessages {
    const handler = this.#running();
    const { authorize, heardOf } = this.#options;
    this.#streams.add(stream);
    stream.onClose(() => this.#streams.delete(stream));
    return new IncomingMessages(stream, handler, this.#clock, (sender) => {
      authorize?.(stream.context, sender.id);
      stream.onClose(this.#senders.admit(sender));
      heardOf?.(sender.id);
    });
  }

  #running(): TransportHandler {
    if (!this.#handler) throw NOT_RUNNING;
    return this.#handler;
  }

  async #receive(handler: TransportHandler, { message, chunks }: Download, context: CallContext): Promise<void> {
    if (handler.isRemoved(message.from)) throw memberRemoved();
    this.#options.authorize?.(context, message.from);
    if (message.type !== MessageType.MsgSnap) {
      handler.receive(message.from, undefined, [message]);
      return;
    }
    try {
      await handler.receiveSnapshot(withoutData(message), chunks);
    } catch (error) {
      if (error instanceof StatusError) throw error;
      throw aborted(`the snapshot was rejected: ${(error as Error).message}`);
    }
  }
}

interface NamedMember {
  readonly raftId: MemberId;
  readonly nodeId: string;
}

/**
 * Creates the `authorize` function of RaftServices. It ensures that a member of the log speaks only for itself: its messages must come with
 * the certificate of its node. A member that is not known here is accepted if its node is a manager: the others may have added it, or made
 * it their leader, and this member has not heard of it yet.
 * @param membersAhead those that a new member was told of. It replays a history in which their nodes may be workers, and must accept them all the same
 */
export function memberAuthorizer(
  callers: CallerIdentity,
  members: () => readonly NamedMember[],
  membersAhead: () => readonly NamedMember[] = () => [],
): (context: CallContext, from: MemberId) => void {
  return (context, from) => {
    const { nodeId, role, forwardedBy } = callers.identify(context);
    const isAhead = membersAhead().some((member) => member.raftId === from && member.nodeId === nodeId);
    if ((role !== NodeRole.MANAGER && !isAhead) || forwardedBy !== undefined) throw unauthorizedRole("[swarm-manager]");
    const member = members().find(({ raftId }) => raftId === from);
    if (!member || member.nodeId === nodeId) return;
    throw permissionDenied(`Permission denied: node ${nodeId} cannot send as member ${BigInt(from).toString(16)}`);
  };
}

/**
 * Whether a path belongs to one of these services. Such a call is accepted even when the cluster does not want the caller as a manager
 * any more, because a member that has missed its own removal learns of it here. Nothing else is accepted from it.
 */
export function isRaftMethod(path: string): boolean {
  return MEMBER_PATHS.has(path);
}

const MEMBER_PATHS: ReadonlySet<string> = new Set(
  [RAW_TRANSPORT, RAW_RAFT].flatMap((definition) => Object.values(definition).map(({ path }) => path)),
);

const NOT_RUNNING = unavailable("the manager at that address is not running yet");

function decodeMessage(bytes: Buffer): Message | undefined {
  if (bytes.length > MAX_BATCH_BYTES) {
    throw new StatusError(
      status.RESOURCE_EXHAUSTED,
      `a Raft message from another manager was refused, because its ${bytes.length} bytes exceed the limit of ${MAX_BATCH_BYTES}; this is a bug in the sending manager, please report it`,
    );
  }
  let message: Message | undefined;
  try {
    ({ message } = ProcessRaftMessageRequest.decode(bytes));
  } catch (error) {
    throw new StatusError(status.INTERNAL, `cannot decode a message: ${(error as Error).message}`);
  }
  if (message?.type === MessageType.MsgSnap && !message.snapshot?.metadata) {
    throw invalidArgument("received a MsgSnap without snapshot metadata");
  }
  return message;
}

function dataOf(message: Message): Uint8Array {
  return message.snapshot?.data ?? Buffer.alloc(0);
}
