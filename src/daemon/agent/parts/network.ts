/** The parts that give tasks their networks and names, and count their traffic. */
import { connectTcp, namespacePath, openNamespace } from "../../../../netns/index.js";
import { sandboxNamespace } from "../../../../overlay/names.js";
import { takenTest } from "../../../agent/attachments/node-ports.js";
import { unaryHandler } from "../../../agent/calls/call-handler.js";
import { NameServer } from "../../../agent/dns/name-server.js";
import { EngineDnsReader } from "../../../agent/engine/engine-dns-reader.js";
import { AgentNetwork } from "../../../agent/network/agent-network.js";
import { isServing, loopbackPorts, servedPorts, silentPorts } from "../../../agent/network/kernel/listening-ports.js";
import { INGRESS_SANDBOX } from "../../../agent/network/wanted/node-wanted.js";
import { findSandbox } from "../../../agent/task-traffic/find-sandbox.js";
import { TaskTraffic } from "../../../agent/task-traffic/task-traffic.js";
import { NodeTraffic } from "../../../agent/traffic/node-traffic.js";
import { AddressCheckService } from "../../../api/generated/tswarm/v1/address_check.js";
import { expandTask } from "../../../model/template/task-template.js";
import { notFound } from "../../../rpc/status-error.js";
import { rowOwnerOf, templateNodeOf } from "../agent-description.js";
import type { Part, PartContext } from "../part.js";

export function network({ options, dataPlane, facts, parts }: PartContext): Part<AgentNetwork> {
  const { nodeId, settings, underlay, log } = options;
  const templateNode = templateNodeOf(nodeId, settings.hostname);
  const engineDns = new EngineDnsReader(settings.stateDir, log);
  const offers = new AgentNetwork({
    owner: rowOwnerOf(options, facts()),
    boundAddress: underlay.boundAddress,
    stateDir: settings.stateDir,
    dataPlane,
    facts: facts(),
    directory: parts.gossip.directory,
    names: parts.names,
    namespacePath: (sandboxId) => namespacePath(sandboxNamespace(nodeId, sandboxId)),
    isServing: (sandboxId, ignored) => isServing(sandboxNamespace(nodeId, sandboxId), ignored),
    silentPorts: (sandboxId, ports) => silentPorts(sandboxNamespace(nodeId, sandboxId), ports),
    servedPorts: (sandboxId) => servedPorts(sandboxNamespace(nodeId, sandboxId)),
    loopbackPorts: (sandboxId, ports) => loopbackPorts(sandboxNamespace(nodeId, sandboxId), ports),
    proxyCaughtUp: () => parts.proxy.caughtUp(),
    connectAsProxy: (address, port) => {
      using namespace = openNamespace(sandboxNamespace(nodeId, INGRESS_SANDBOX));
      return connectTcp(namespace, { address, port });
    },
    freezes: parts.freezes,
    engineDns: () => engineDns.read(),
    readTakenPorts: () => takenTest(parts.ports.taken),
    expand: (task) => expandTask(task, templateNode),
    now: Date.now,
    log,
  });
  parts.relay.followSuspects((taskId) => offers.routeChecks?.suspect(taskId));
  let starting: Promise<void> | undefined;
  return {
    offers,
    start: () => {
      starting = offers.start();
      return starting;
    },
    // Before its start it knows no task, and would save that over the record of the last agent.
    stop: () => starting && offers.stop(),
    onNode: (node) => offers.onNode(node),
    handlers: [
      unaryHandler(AddressCheckService.checkTask, async ({ taskId }) => {
        const task = offers.tasks.find(({ id }) => id === taskId);
        if (!task)
          throw notFound(
            `the node has no network set up for task ${taskId}; the task may not have started yet, or may have ended`,
          );
        const ports = offers.portsNow(task);
        return {
          results: (await offers.routeChecks?.checkNow(taskId)) ?? [],
          isListening: ports.listening.length > 0,
          ports,
        };
      }),
    ],
  };
}

export function names({ options: { runDir, log }, dataPlane, facts, parts }: PartContext): Part<NameServer> {
  const offers = new NameServer({
    directory: parts.gossip.directory,
    balancesIpv6: facts().balancesIpv6,
    listedNames: dataPlane,
    runDir,
    log,
  });
  return { offers, start: () => offers.releaseUntaken(), stop: () => offers.stop() };
}

/** Releases the sandboxes of the last agent that belong to no task or container any more. */
export function orphanSandboxes({ parts }: PartContext): Part {
  const used = () => [...parts.worker.tasks().map(({ id }) => id), ...(parts.attachments?.sandboxIds ?? [])];
  return { start: () => parts.network.keepOnly(new Set(used())) };
}

export function traffic({ options, dataPlane, facts, parts }: PartContext): Part<NodeTraffic> {
  const offers = new NodeTraffic({
    dataPlane,
    relay: parts.relay,
    view: () => parts.gossip.directory.view(),
    tasks: () => parts.network.tasks,
    log: options.log,
    paths: () => parts.gossip.view().paths,
    loadBalancer: () => facts().loadBalancer,
  });
  return { offers, start: () => offers.start(), stop: () => offers.stop() };
}

export function taskTraffic({ parts, dataPlane }: PartContext): Part {
  const service = new TaskTraffic({
    sandboxOf: (taskId) => findSandbox(taskId, parts.worker, parts.network.tasks),
    watchLookUps: (listener) => parts.names.watchLookUps(listener),
    recentRefusals: (serviceId) => dataPlane.recentRefusals(serviceId),
    refusedDestinations: (serviceIds) => dataPlane.refusedDestinations(serviceIds),
  });
  return { handlers: service.handlers, onTaskStatus: () => service.tasksChanged() };
}
