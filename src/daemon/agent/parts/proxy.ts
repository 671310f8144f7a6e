/** The part that runs the HTTPS proxy. */
import { type AgentProxy, agentProxy } from "../agent-proxy.js";
import type { Part, PartContext } from "../part.js";

export function proxy({ options, dataPlane, parts }: PartContext): Part<AgentProxy> {
  const { relay, network, ports, gossip, names } = parts;
  const { directory } = gossip;
  const offers = agentProxy(options, { relay, directory, network, dataPlane, ports, gossip, keeper: names.keeper });
  return {
    offers,
    handlers: offers.handlers,
    start: () => offers.start(),
    stop: () => offers.stop(),
    onNode: (node) => offers.onNode(node),
  };
}
