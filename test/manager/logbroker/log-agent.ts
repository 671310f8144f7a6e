/** A fake agent that listens for log subscriptions over the real protocol and publishes what the test gives it. */
import { once } from "node:events";
import type {
  ChannelCredentials,
  Client,
  ClientReadableStream,
  ClientWritableStream,
  ServiceError,
} from "@grpc/grpc-js";
import { Metadata } from "@grpc/grpc-js";
import {
  LogBrokerService,
  LogMessage,
  LogStream,
  type PublishLogsMessage,
  type PublishLogsResponse,
  type SubscriptionMessage,
} from "../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { openChannel } from "../../../src/rpc/client-call.js";
import { grpcTarget } from "../../../src/security/transport.js";

/** Builds a log message. @param second its timestamp, in seconds since the epoch */
export function line(task: Task, second: number, text: string, stream = LogStream.LOG_STREAM_STDOUT): LogMessage {
  return LogMessage.fromPartial({
    context: { serviceId: task.serviceId, nodeId: task.nodeId, taskId: task.id },
    timestamp: { seconds: second, nanos: 0 },
    stream,
    data: Buffer.from(text),
  });
}

export class LogAgent {
  readonly heard: SubscriptionMessage[] = [];
  readonly #client: Client;
  #stream: ClientReadableStream<SubscriptionMessage> | undefined;
  ended: ServiceError | undefined;

  constructor(address: string, credentials: ChannelCredentials) {
    this.#client = openChannel(grpcTarget(address), credentials, true);
  }

  listen(): this {
    const { path, requestSerialize, responseDeserialize } = LogBrokerService.listenSubscriptions;
    const stream = this.#client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {});
    this.#stream = stream;
    stream.on("data", (message: SubscriptionMessage) => this.heard.push(message));
    stream.on("error", (error: ServiceError) => {
      if (stream === this.#stream) this.ended = error;
    });
    return this;
  }

  /** The subscriptions that were received and not yet closed. */
  get open(): readonly SubscriptionMessage[] {
    const closed = new Set(this.heard.filter(({ close }) => close).map(({ id }) => id));
    return this.heard.filter(({ id }) => !closed.has(id));
  }

  publish(subscriptionId = this.open.at(-1)!.id): Publishing {
    return new Publishing(this.#client, subscriptionId);
  }

  deafen(): void {
    this.#stream?.cancel();
  }

  stop(): void {
    this.#stream?.cancel();
    this.#client.close();
  }
}

export class Publishing {
  readonly #call: ClientWritableStream<PublishLogsMessage>;
  readonly #id: string;
  /** Resolves with the call's error, or undefined on success. */
  readonly ended: Promise<ServiceError | undefined>;

  constructor(client: Client, id: string) {
    const { path, requestSerialize, responseDeserialize } = LogBrokerService.publishLogs;
    this.#id = id;
    let answer: (error: ServiceError | undefined) => void = () => {};
    this.ended = new Promise((resolve) => {
      answer = resolve;
    });
    this.#call = client.makeClientStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      new Metadata(),
      {},
      (error: ServiceError | null, _answer?: PublishLogsResponse) => answer(error ?? undefined),
    );
    this.#call.on("error", () => undefined);
  }

  /** Publishes messages. @returns false under backpressure */
  send(...messages: LogMessage[]): boolean {
    return this.#call.write({ subscriptionId: this.#id, messages, close: false });
  }

  /** Resolves when more can be sent. */
  async sendInTurn(...messages: LogMessage[]): Promise<void> {
    if (!this.send(...messages)) await once(this.#call, "drain");
  }

  /** Sends an empty batch, which is how tswarm's agents signal that they are idle. */
  rest(): void {
    this.send();
  }

  close(): void {
    this.#call.write({ subscriptionId: this.#id, messages: [], close: true });
    this.#call.end();
  }

  cut(): void {
    this.#call.cancel();
  }
}
