/**
 * The log broker runs on the leader: readers of logs subscribe, and nodes listen for subscriptions and publish their logs. It keeps no state; when
 * leadership changes, all streams end, and readers and nodes connect again.
 */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type ListenSubscriptionsRequest,
  LogBrokerService,
  type LogMessage,
  LogsService,
  type PublishLogsMessage,
  type PublishLogsResponse,
  type SubscribeLogsMessage,
  type SubscribeLogsRequest,
  type SubscriptionMessage,
} from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { partialService } from "../../rpc/partial-service.js";
import { type CallContext, clientStream, type ResponseStream, serverStream } from "../../rpc/server-call.js";
import { invalidArgument, notFound, permissionDenied, resourceExhausted } from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import type { Dependencies } from "../dependencies.js";
import { Listeners } from "./listeners.js";
import { validSelector } from "./selection.js";
import { Subscription } from "./subscription.js";

export type LogBrokerOptions = Dependencies<"store" | "clock" | "random" | "identity" | "log">;

/** Each subscription buffers a batch per node, so their number is limited, far above what interactive use needs. */
const MAX_SUBSCRIPTIONS = 1000;
/** The longest log line that is accepted. It leaves ample room above the 16 KiB at which agents split lines. */
const MAX_LINE_BYTES = 64 * 1024;
/** The largest batch that is accepted. It bounds the memory per node, since gRPC reads some messages ahead. */
const MAX_BATCH_BYTES = 1024 * 1024;

export class LogBroker {
  readonly #options: LogBrokerOptions;
  readonly #subscriptions = new Map<string, Subscription>();
  readonly #listeners = new Listeners((nodeId) => {
    for (const subscription of this.#subscriptions.values()) subscription.unheard(nodeId);
  });
  #stopReason: Error | undefined;

  constructor(options: LogBrokerOptions) {
    this.#options = options;
  }

  /** Creates the handlers of docker.swarmkit.v1.Logs. */
  logs(): UntypedServiceImplementation {
    const { log } = this.#options;
    return partialService(
      LogsService,
      {
        subscribeLogs: serverStream<SubscribeLogsRequest, SubscribeLogsMessage>((...call) => this.#read(...call), log),
      },
      log,
    );
  }

  /** Creates the handlers of docker.swarmkit.v1.LogBroker. */
  broker(): UntypedServiceImplementation {
    const { log } = this.#options;
    return partialService(
      LogBrokerService,
      {
        listenSubscriptions: serverStream<ListenSubscriptionsRequest, SubscriptionMessage>(
          (_request, stream) => this.#listen(stream),
          log,
        ),
        publishLogs: clientStream<PublishLogsMessage, PublishLogsResponse>((...call) => this.#publish(...call), log),
      },
      log,
    );
  }

  /**
   * Stops the broker.
   * @param reason the error with which all streams end
   */
  stop(reason: Error): void {
    this.#stopReason = reason;
    for (const subscription of [...this.#subscriptions.values()]) subscription.end(reason);
    this.#listeners.end(reason);
  }

  #read({ selector, options }: SubscribeLogsRequest, stream: ResponseStream<SubscribeLogsMessage>): void {
    if (this.#stopReason) throw this.#stopReason;
    const valid = validSelector(selector);
    if (this.#subscriptions.size >= MAX_SUBSCRIPTIONS)
      throw resourceExhausted(`${MAX_SUBSCRIPTIONS} log streams are already open: try again later`);
    const { store, clock, random } = this.#options;
    const dependencies = { store, clock, listeners: this.#listeners };
    const subscription = new Subscription(newObjectId(random), valid, options, stream, dependencies);
    this.#subscriptions.set(subscription.id, subscription);
    stream.onClose(() => {
      this.#subscriptions.delete(subscription.id);
      subscription.end();
    });
    subscription.start();
  }

  #listen(stream: ResponseStream<SubscriptionMessage>): void {
    if (this.#stopReason) throw this.#stopReason;
    const { nodeId } = this.#options.identity.identify(stream.context);
    this.#listeners.add(nodeId, stream);
    for (const subscription of this.#subscriptions.values()) subscription.heard(nodeId);
  }

  async #publish(requests: AsyncIterable<PublishLogsMessage>, context: CallContext): Promise<PublishLogsResponse> {
    if (this.#stopReason) throw this.#stopReason;
    const { nodeId } = this.#options.identity.identify(context);
    const incoming = requests[Symbol.asyncIterator]();
    const first = await incoming.next();
    if (first.done) return {};
    const id = first.value.subscriptionId;
    if (id === "") throw invalidArgument("missing subscription ID");
    const publisher = this.#subscriptions.get(id)?.publisher(nodeId);
    if (!publisher) throw notFound("unknown subscription ID");
    try {
      for (
        let next: IteratorResult<PublishLogsMessage> = first;
        !next.done;
        next = await Promise.race([incoming.next(), publisher.over])
      ) {
        const { subscriptionId, messages, close } = next.value;
        if (subscriptionId !== id) throw invalidArgument("different subscription IDs in the same session");
        check(nodeId, messages);
        if (messages.length > 0 || !close) await publisher.take(messages);
        if (close) {
          publisher.close();
          return {};
        }
      }
    } finally {
      // The stream broke when the node did not close it; after a close this has no effect.
      publisher.broke();
    }
    return {};
  }
}

/** Checks that a node publishes only its own lines, and in small pieces. @throws StatusError */
function check(nodeId: string, messages: readonly LogMessage[]): void {
  let bytes = 0;
  for (const { context, data } of messages) {
    if (context?.nodeId !== nodeId)
      throw permissionDenied(`invalid NodeID: expected=${nodeId};received=${context?.nodeId ?? ""}`);
    if (data.length > MAX_LINE_BYTES) throw invalidArgument(`a line is longer than ${MAX_LINE_BYTES} bytes`);
    bytes += data.length + LINE_COST_BYTES;
  }
  if (bytes > MAX_BATCH_BYTES)
    throw invalidArgument(
      `more than ${MAX_BATCH_BYTES} bytes of log lines in one batch came from node ${nodeId}; the manager refused the batch, so those lines are not shown`,
    );
}

/** The approximate size of a line's ids and timestamp, which is counted so that a batch of empty lines is bounded too. */
const LINE_COST_BYTES = 100;
