/** Assembles a node's ingress proxy, and connects it to the agent's link. */
import { namespacePath } from "../../../netns/index.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import type { EndpointDirectory } from "../../agent/cluster-view.js";
import { isUnitProcess } from "../../agent/daemon-unit.js";
import { NodeProxy } from "../../agent/ingress/node-proxy.js";
import { proxyUnitName } from "../../agent/ingress/proxy-process.js";
import { ProxyRunner } from "../../agent/ingress/proxy-runner.js";
import type { RelayDirectory } from "../../agent/link/relay-directory.js";
import type { AgentNetwork } from "../../agent/network/agent-network.js";
import type { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import { INGRESS_SANDBOX } from "../../agent/network/wanted/node-wanted.js";
import type { PortsInUse } from "../addresses/ports-in-use.js";
import type { AgentOptions } from "./agent-options.js";

export interface ProxyNeighbours {
  readonly relay: RelayDirectory;
  /** The relay's rows with the amendments of gossip. */
  readonly directory: EndpointDirectory;
  readonly network: AgentNetwork;
  readonly dataPlane: DataPlaneClient;
  readonly ports: PortsInUse;
}

export function agentProxy({ nodeId, runDir, underlay, log }: AgentOptions, neighbours: ProxyNeighbours): NodeProxy {
  const { relay, directory, network, dataPlane, ports } = neighbours;
  const runner = new ProxyRunner({
    runDir,
    namespacePath: namespacePath(sandboxNamespace(nodeId, INGRESS_SANDBOX)),
    unit: isUnitProcess() ? proxyUnitName(nodeId) : undefined,
    log,
  });
  const proxy = new NodeProxy({
    ...{ node: { nodeId, tunnelAddress: underlay.address }, runner, directory, log },
    ingress: () => network.ingress,
    flushed: () => dataPlane.flushed(),
    publishedPorts: () => ports.published.filter(({ protocol }) => protocol === "tcp").map((one) => one.publishedPort),
    report: (report) => relay.reportProxy(report),
  });
  relay.followProxy(proxy);
  return proxy;
}
