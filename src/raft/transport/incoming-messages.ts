/** Receives one peer's stream of batches, and acknowledges from time to time how many have arrived. */
import { status } from "@grpc/grpc-js";
import { MessageType } from "../../api/generated/raftpb/raft.js";
import type { RaftBatchReceipt } from "../../api/generated/tswarm/v1/raft.js";
import type { TimerClock } from "../../async/clock.js";
import type { RequestListener, ResponseStream } from "../../rpc/server-call.js";
import { invalidArgument, StatusError } from "../../rpc/status-error.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { type ReceivedBatch, readBatch } from "./batch-reader.js";
import { MAX_BATCH_BYTES, RECEIPT_INTERVAL_MS } from "./limits.js";
import { memberRemoved } from "./peer-channel.js";
import type { TransportHandler } from "./transport.js";

/** The sender of a stream, which claims to be a member. */
export interface Sender {
  readonly id: MemberId;
  /** The address that the sender announces for itself; "" when it announces none. */
  readonly address: string;
  /** The id of the sender's run; "" when it sends none. */
  readonly instance: string;
}

export class IncomingMessages implements RequestListener<Buffer> {
  readonly #stream: ResponseStream<RaftBatchReceipt>;
  readonly #handler: TransportHandler;
  readonly #clock: TimerClock;
  readonly #admit: (sender: Sender) => void;
  #sender: MemberId = NOBODY;
  #batches = 0;
  #isReceiptDue = false;
  #stopTimer: () => void = () => {};

  /**
   * Accepts a stream and sends the greeting.
   * @param admit called with the sender before any of its messages is accepted; throws a StatusError when the sender may not use the stream
   */
  constructor(
    stream: ResponseStream<RaftBatchReceipt>,
    handler: TransportHandler,
    clock: TimerClock,
    admit: (sender: Sender) => void,
  ) {
    this.#stream = stream;
    this.#handler = handler;
    this.#clock = clock;
    this.#admit = admit;
    stream.onClose(() => this.#stopTimer());
    // This first receipt is the greeting, which tells the sender that this protocol is supported here.
    stream.send({ batches: 0 });
  }

  /** Handles a batch. @throws StatusError when the stream is rejected */
  received(bytes: Buffer): void {
    if (!this.#stream.open) return;
    const { from, address, instance, messages } = decode(bytes);
    if (from === NOBODY) throw invalidArgument("a batch has no sender ID");
    if (this.#handler.isRemoved(from)) throw memberRemoved();
    if (from !== this.#sender) {
      this.#admit({ id: from, address, instance });
      this.#sender = from;
    }
    for (const message of messages) {
      if (message.from !== from) {
        throw invalidArgument(
          `the Raft messages from member ${from} were refused, because one of them names member ${message.from} as its sender; this is a bug in the sending manager, please report it`,
        );
      }
      if (message.type === MessageType.MsgSnap) throw invalidArgument("received a snapshot without data");
    }
    this.#batches++;
    if (!this.#isReceiptDue) {
      this.#isReceiptDue = true;
      this.#stopTimer = this.#clock.after(RECEIPT_INTERVAL_MS, () => this.#sendReceipt());
    }
    if (messages.length > 0) this.#handler.receive(from, address === "" ? undefined : address, messages);
  }

  ended(): void {
    this.#stream.end();
  }

  #sendReceipt(): void {
    this.#isReceiptDue = false;
    // A receipt is skipped when the sender does not read them.
    if (!this.#stream.blocked) this.#stream.send({ batches: this.#batches });
  }
}

function decode(bytes: Buffer): ReceivedBatch {
  if (bytes.length > MAX_BATCH_BYTES) {
    throw new StatusError(
      status.RESOURCE_EXHAUSTED,
      `a batch of Raft messages was refused, because its ${bytes.length} bytes exceed the limit of ${MAX_BATCH_BYTES}; this is a bug in the sending manager, please report it`,
    );
  }
  try {
    return readBatch(bytes);
  } catch (error) {
    throw new StatusError(status.INTERNAL, `cannot decode a batch: ${(error as Error).message}`);
  }
}
