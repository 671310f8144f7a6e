/** Records when tasks reach each state by watching the manager, because polling would slow down what is measured. */
import type { Client } from "@grpc/grpc-js";
import type { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  WatchActionKind,
  type WatchMessage,
  WatchRequest,
  WatchService,
} from "../../src/api/generated/docker/swarmkit/v1/watch.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";

export class TaskWatch {
  readonly #client: Client;
  /** When each state was first seen (performance.now()), by service and then by state. */
  readonly #seen = new Map<string, Map<TaskState, number>>();
  #wake: () => void = () => {};
  #failure: Error | undefined;

  /** @param socket the control socket of a manager */
  constructor(socket: string) {
    this.#client = openChannel(grpcTarget(socket), skipVerifyCredentials(), true);
    const { path, requestSerialize, responseDeserialize } = WatchService.watch;
    const action = WatchActionKind.WATCH_ACTION_CREATE | WatchActionKind.WATCH_ACTION_UPDATE;
    const request = WatchRequest.fromPartial({ entries: [{ kind: "task", action }] });
    const stream = this.#client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
    stream.on("error", (error) => {
      this.#failure = error;
      this.#wake();
    });
    stream.on("data", ({ events }: WatchMessage) => {
      const now = performance.now();
      for (const { object } of events) {
        if (object?.Object?.$case !== "task") continue;
        const { serviceId, status } = object.Object.value;
        const states = this.#seen.get(serviceId) ?? new Map<TaskState, number>();
        this.#seen.set(serviceId, states);
        if (status && !states.has(status.state)) states.set(status.state, now);
      }
      this.#wake();
    });
  }

  /** Waits until the first task of a service reaches the state, and returns when it did. */
  async reached(serviceId: string, state: TaskState): Promise<number> {
    for (;;) {
      const at = this.#seen.get(serviceId)?.get(state);
      if (at !== undefined) return at;
      if (this.#failure) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  close(): void {
    this.#client.close();
  }
}
