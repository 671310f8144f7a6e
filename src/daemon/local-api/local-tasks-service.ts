/** Serves this node's tasks on the daemon's own socket. It uses the RPCs of a manager's control and log APIs, so the same clients work with both. */
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import { membersResponse } from "../../agent/probe/members.js";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { SubscribeLogsMessage, SubscribeLogsRequest } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import {
  type ListTaskNetworksRequest,
  LocalNetworksService,
  type NetworkMembersRequest,
  NetworkMembersResponse,
} from "../../api/generated/tswarm/v1/local_networks.js";
import { type MembersRequest, NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import { LOG_SERVICES } from "../../api/log-codec.js";
import type { Log } from "../../log/log.js";
import { type ResponseStream, serverStream, unary } from "../../rpc/server-call.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import { type LocalService, localService } from "./local-server.js";

type Tasks = () => LocalTasks | undefined;

/** Returns the gRPC services that list this node's tasks, networks and peers, and stream logs. @param tasks returns undefined while the node runs none */
export function localTasksServices(tasks: Tasks, log: Log): readonly LocalService[] {
  const list = () => tasks()?.list() ?? [];
  const control = {
    listTasks: unary(() => ({ tasks: list() }), log),
    getTask: unary(({ taskId }: { readonly taskId: string }) => {
      const task = list().find(({ id }) => id === taskId);
      if (!task) throw notFound(`task ${taskId} not found`);
      return { task };
    }, log),
  };
  const subscribeLogs = serverStream(
    (request: SubscribeLogsRequest, stream: ResponseStream<SubscribeLogsMessage>) => sendLogs(tasks(), request, stream),
    log,
  );
  const networks = {
    list: unary(() => ({ networks: tasks()?.networks.list() ?? [] }), log),
    listTasks: unary(
      ({ idPrefix }: ListTaskNetworksRequest) => ({ tasks: tasks()?.networks.tasks(idPrefix) ?? [] }),
      log,
    ),
    members: unary(
      (request: NetworkMembersRequest) => tasks()?.networks.members(request) ?? NetworkMembersResponse.fromPartial({}),
      log,
    ),
  };
  const view = unary((request: MembersRequest) => {
    const peers = tasks()?.networks.peers();
    if (!peers)
      throw failedPrecondition('this node is not active in a swarm; to see the node\'s state, run "tsctl info"');
    return membersResponse(peers, request);
  }, log);
  return [
    localService(NodeMembersService, { view }, log),
    localService(LocalNetworksService, networks, log),
    localService(ControlService, control, log),
    localService(LOG_SERVICES.reader, { subscribeLogs }, log),
  ];
}

async function sendLogs(
  tasks: LocalTasks | undefined,
  { selector, options }: SubscribeLogsRequest,
  stream: ResponseStream<SubscribeLogsMessage>,
): Promise<void> {
  const disconnect = new AbortController();
  let resume = () => {};
  stream.onClose(() => {
    disconnect.abort();
    resume();
  });
  stream.onDrain(() => resume());
  await tasks?.readLogs({
    taskIds: selector?.taskIds ?? [],
    options,
    signal: disconnect.signal,
    send: async (messages) => {
      if (messages.length > 0) stream.send({ messages });
      if (!stream.blocked || !stream.open) return;
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
    },
  });
  stream.end();
}
