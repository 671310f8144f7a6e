/** The store watch serves `docker.swarmkit.v1.Watch`: the store's changes as a stream. Every manager answers from its own store. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { type WatchMessage, type WatchRequest, WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import type { Log } from "../../log/log.js";
import { type ResponseStream, serverStream } from "../../rpc/server-call.js";
import { permissionDenied, unavailable } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { WatchFeatures } from "./watch-stream.js";
import { WatchStream } from "./watch-stream.js";

export class StoreWatch {
  readonly #store: Store;
  readonly #log: Log;
  readonly #features: WatchFeatures;
  readonly #streams = new Set<ResponseStream<WatchMessage>>();

  constructor(store: Store, log: Log, features: WatchFeatures) {
    this.#features = features;
    this.#store = store;
    this.#log = log;
  }

  /**
   * Creates the gRPC service.
   * @param isForClients leaves out what a person elsewhere must not see: the data of secrets, and the cluster with its tokens
   */
  service(isForClients = false): {
    readonly definition: typeof WatchService;
    readonly implementation: UntypedServiceImplementation;
  } {
    const accept = (request: WatchRequest, stream: ResponseStream<WatchMessage>) =>
      this.#accept(request, stream, isForClients);
    return { definition: WatchService, implementation: { watch: serverStream(accept, this.#log) } };
  }

  /** Ends all watches. */
  stop(): void {
    for (const stream of this.#streams) stream.end(unavailable("the manager is stopping"));
  }

  #accept(request: WatchRequest, stream: ResponseStream<WatchMessage>, isForClients: boolean): void {
    if (isForClients && request.entries.some(({ kind }) => kind === "cluster")) {
      throw permissionDenied("the cluster object can be watched only on a manager");
    }
    const watch = new WatchStream(this.#store, stream, request, isForClients, this.#features);
    this.#streams.add(stream);
    stream.onClose(() => this.#streams.delete(stream));
    watch.start();
  }
}
