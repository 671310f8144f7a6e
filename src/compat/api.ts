/** A released client class that is no longer generated. */
import { createRequire } from "node:module";
import type * as Grpc from "@grpc/grpc-js";
import { type WatchMessage, type WatchRequest, WatchService } from "../api/generated/docker/swarmkit/v1/watch.js";

export interface WatchClient extends Grpc.Client {
  watch(request: WatchRequest, options?: Partial<Grpc.CallOptions>): Grpc.ClientReadableStream<WatchMessage>;
  watch(
    request: WatchRequest,
    metadata?: Grpc.Metadata,
    options?: Partial<Grpc.CallOptions>,
  ): Grpc.ClientReadableStream<WatchMessage>;
}

interface WatchClientClass {
  new (address: string, credentials: Grpc.ChannelCredentials, options?: Partial<Grpc.ClientOptions>): WatchClient;
  readonly service: typeof WatchService;
  readonly serviceName: string;
}

let loaded: Grpc.ServiceClientConstructor | undefined;

function load(): Grpc.ServiceClientConstructor {
  const grpc = createRequire(import.meta.url)("@grpc/grpc-js") as typeof Grpc;
  loaded ??= grpc.makeGenericClientConstructor(WatchService, "docker.swarmkit.v1.Watch");
  return loaded;
}

/** The class is made at its first use, because the wire types, which pass it on, must not load gRPC. */
export const WatchClient = new Proxy(load, {
  construct: (_, args, subclass) => Reflect.construct(load(), args, subclass),
  get: (_, key) => Reflect.get(load(), key),
}) as unknown as WatchClientClass;
