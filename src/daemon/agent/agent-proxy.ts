/** Assembles a node's ingress proxy, and connects it to the agent's link. */

import { endTcpConnections } from "../../../native-bindings/socket-diagnostics.js";
import { inNamespace, namespacePath, openNamespace } from "../../../netns/index.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import type { CallHandler } from "../../agent/calls/call-handler.js";
import type { EndpointDirectory } from "../../agent/cluster-view.js";
import { isUnitProcess } from "../../agent/daemon-unit.js";
import type { SocketKeeper } from "../../agent/dns/keeper/socket-keeper.js";
import { accessLogPath } from "../../agent/ingress/access-log/log-file.js";
import { accessLogCalls } from "../../agent/ingress/access-log/log-reader.js";
import { RequestRecorder } from "../../agent/ingress/access-log/request-recorder.js";
import { DeadHosts } from "../../agent/ingress/dead-hosts.js";
import { NodeProxy, type NodeProxyOptions } from "../../agent/ingress/node-proxy.js";
import { ProxyFolder } from "../../agent/ingress/proxy-folder.js";
import { proxyUnitName } from "../../agent/ingress/proxy-process.js";
import { ProxyRunner } from "../../agent/ingress/proxy-runner.js";
import type { RelayDirectory } from "../../agent/link/relay-directory.js";
import type { AgentNetwork } from "../../agent/network/agent-network.js";
import type { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import { INGRESS_SANDBOX } from "../../agent/network/wanted/node-wanted.js";
import type { PortsInUse } from "../addresses/ports-in-use.js";
import type { AgentGossip } from "./agent-gossip.js";
import type { AgentOptions } from "./agent-options.js";

export interface ProxyNeighbours {
  readonly relay: RelayDirectory;
  /** The relay's rows with the amendments of gossip. */
  readonly directory: EndpointDirectory;
  readonly network: AgentNetwork;
  readonly dataPlane: DataPlaneClient;
  readonly ports: PortsInUse;
  readonly gossip: Pick<AgentGossip, "view">;
  readonly keeper: SocketKeeper | undefined;
}

/** The proxy, and what records its requests. */
export class AgentProxy extends NodeProxy {
  readonly handlers: readonly CallHandler[];

  constructor(
    options: NodeProxyOptions,
    readonly recorder: RequestRecorder,
  ) {
    super(options);
    this.handlers = accessLogCalls(recorder);
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.recorder.close();
  }
}

export function agentProxy(
  { nodeId, runDir, settings, underlay, log }: AgentOptions,
  neighbours: ProxyNeighbours,
): AgentProxy {
  const { relay, directory, network, dataPlane, ports, gossip, keeper } = neighbours;
  const sandbox = namespacePath(sandboxNamespace(nodeId, INGRESS_SANDBOX));
  const recorder = new RequestRecorder({
    nodeName: settings.hostname,
    namespacePath: sandbox,
    keeper,
    log,
    path: accessLogPath(settings.stateDir),
    notePath: new ProxyFolder(runDir).records,
  });
  const runner = new ProxyRunner({
    runDir,
    namespacePath: sandbox,
    unit: isUnitProcess() ? proxyUnitName(nodeId) : undefined,
    recorder,
    log,
  });
  const endConnections = (addresses: ReadonlySet<string>): number => {
    using namespace = openNamespace(sandboxNamespace(nodeId, INGRESS_SANDBOX));
    return inNamespace(namespace, () => endTcpConnections(addresses));
  };
  const options: NodeProxyOptions = {
    node: { nodeId, tunnelAddress: underlay.address },
    runner,
    directory,
    log,
    ingress: () => network.ingress,
    flushed: () => dataPlane.flushed(),
    publishedPorts: () => ports.published.filter(({ protocol }) => protocol === "tcp").map((one) => one.publishedPort),
    deadHosts: new DeadHosts({ paths: () => gossip.view().paths, endConnections, log }),
    report: (report) => relay.reportProxy(report),
  };
  const proxy = new AgentProxy(options, recorder);
  relay.followProxy(proxy);
  return proxy;
}
