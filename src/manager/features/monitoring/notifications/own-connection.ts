/** A connection of the leader to itself, for the snapshot of the diagnosis. No object is encoded or copied. */

import { status } from "@grpc/grpc-js";
import { ControlService as Control } from "../../../../api/generated/docker/swarmkit/v1/control.js";
import { type HistoryEventsRequest, HistoryService } from "../../../../api/generated/tswarm/v1/history.js";
import { NodeReportsService } from "../../../../api/generated/tswarm/v1/node_reports.js";
import { VolumeAccessService, type VolumeListRequest } from "../../../../api/generated/tswarm/v1/volumes.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { type Connection, RpcError } from "../../../../operations/connection.js";
import { type CallFailure, callHandler } from "../../../../rpc/own-handlers.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { Kind } from "../../../../store/tables.js";
import type { LeaderContext } from "../../../feature.js";
import { keptEvents } from "../history/kept-events.js";

const LISTS = new Map<string, Kind>([
  [Control.listClusters.path, "cluster"],
  [Control.listNodes.path, "node"],
  [Control.listServices.path, "service"],
  [Control.listTasks.path, "task"],
  [Control.listNetworks.path, "network"],
]);

/** Each list of volumes is work for a node's engine, so not every check asks for it again. */
const VOLUMES_KEPT_MS = 60_000;
const volumeLists = new WeakMap<LeaderContext, { readonly atMs: number; byNode: Map<string, Promise<unknown>> }>();

/** It serves whole lists of objects, the nodes' reports and volumes, the kept events, and the unary calls of features. */
export function ownConnection(context: LeaderContext): Connection {
  const { store, caller, handlerOf } = context;
  const refuse = (): never => {
    throw new RpcError(
      "the leader's check for problems made an unsupported request; please report that as a bug in tswarm",
      status.UNIMPLEMENTED,
    );
  };
  const call = async ({ path }: { readonly path: string }, request: never, timeoutMs: number): Promise<unknown> => {
    if (path === NodeReportsService.get.path) return caller.ask(NodeReportsService.get, request, timeoutMs);
    if (path === VolumeAccessService.list.path) return listVolumes(context, request, timeoutMs);
    const kind = LISTS.get(path);
    if (kind) return { [`${kind}s`]: store.view((read) => read.all(kind)) };
    const handler = handlerOf(path) ?? refuse();
    await store.turns.next();
    return callHandler(handler, { path }, request).catch(({ details, code }: CallFailure) => {
      throw new RpcError(details, code);
    });
  };
  async function* stream({ path }: { readonly path: string }, request: HistoryEventsRequest): AsyncIterable<unknown> {
    if (path !== HistoryService.events.path || request.follow) refuse();
    yield { events: store.view((read) => keptEvents(read, request)), caughtUp: true };
  }
  const calls = {
    call: call as Connection["call"],
    stream: stream as Connection["stream"],
    exchange: refuse,
    close() {},
  };
  return { address: "this manager", staleMs: 0, stateVersion: undefined, ...calls };
}

function listVolumes(context: LeaderContext, request: VolumeListRequest, timeoutMs: number): Promise<unknown> {
  const atMs = context.store.clock.now();
  const last = volumeLists.get(context);
  const lists = last && Math.abs(atMs - last.atMs) < VOLUMES_KEPT_MS ? last : { atMs, byNode: new Map() };
  volumeLists.set(context, lists);
  return getOrAdd(lists.byNode, request.nodeId, () =>
    context.caller.ask(VolumeAccessService.list, request, timeoutMs).catch((error: unknown) => {
      throw error instanceof StatusError ? new RpcError(error.message, error.code, error.refusal) : error;
    }),
  );
}
