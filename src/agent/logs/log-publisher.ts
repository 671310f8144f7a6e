/** The stream on which this node publishes the logs of one subscription. */
import { type Client, Metadata, type ServiceError } from "@grpc/grpc-js";
import type {
  LogMessage,
  PublishLogsMessage,
  PublishLogsResponse,
} from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { LOG_SERVICES } from "../../api/log-codec.js";

export interface LogPublisher {
  /**
   * Sends messages; resolves when the next ones may be sent. An empty list says that there are none at present.
   * @throws Error when the manager accepts no more
   */
  send(messages: readonly LogMessage[]): Promise<void>;
  /** Says that everything was published. @throws Error when the manager accepts no more */
  close(): Promise<void>;
  /** Cancels the stream. */
  cancel(): void;
}

export function openPublisher(client: Client, subscriptionId: string): LogPublisher {
  const { path, requestSerialize, responseDeserialize } = LOG_SERVICES.broker.publishLogs;
  let closeReason: Error | undefined;
  let resolveEnded: () => void = () => {};
  const ended = new Promise<void>((resolve) => {
    resolveEnded = resolve;
  });
  const call = client.makeClientStreamRequest<PublishLogsMessage, PublishLogsResponse>(
    path,
    requestSerialize,
    responseDeserialize,
    new Metadata(),
    {},
    (error: ServiceError | null) => {
      closeReason = error ?? new Error("the manager has ended the subscription");
      resolveEnded();
    },
  );
  const write = async (message: PublishLogsMessage): Promise<void> => {
    if (closeReason) throw closeReason;
    if (call.write(message)) return;
    let drained: () => void = () => {};
    const drain = new Promise<void>((resolve) => {
      drained = resolve;
    });
    call.once("drain", drained);
    await Promise.race([drain, ended]);
    call.off("drain", drained);
    if (closeReason) throw closeReason;
  };
  return {
    send: (messages) => write({ subscriptionId, messages, close: false }),
    close: async () => {
      await write({ subscriptionId, messages: [], close: true });
      call.end();
      await ended;
    },
    cancel: () => call.cancel(),
  };
}
