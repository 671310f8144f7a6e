/** The parts that know which ports of the host are in use, and relay IPv6 clients to the published ones. */
import { ClosedPorts } from "../../../agent/ipv6-clients/closed-ports.js";
import { Ipv6Clients } from "../../../agent/ipv6-clients/ipv6-clients.js";
import { addressCheck } from "../../../agent/probe/address-check.js";
import { PortsInUse } from "../../addresses/ports-in-use.js";
import type { Part, PartContext } from "../part.js";

export function ports({ options: { settings, underlay }, parts }: PartContext): Part<PortsInUse> {
  return {
    offers: new PortsInUse({
      view: () => parts.gossip.directory.view(),
      tasks: () => parts.network.tasks,
      proxied: () => parts.ipv6Clients.ports,
      isRelayClosed: (port) => parts.ipv6Clients.closed?.ruleAgainst(port) !== undefined,
      ingress: () => parts.proxy.state,
      dataPathPort: settings.dataPathPort,
      tunnelAddress: underlay.address,
    }),
    handlers: addressCheck(underlay),
  };
}

export function ipv6Clients({ options: { log, settings }, dataPlane, parts }: PartContext): Part<Ipv6Clients> {
  const offers = new Ipv6Clients({
    view: () => parts.gossip.directory.view(),
    tasks: () => parts.network.tasks,
    closed: new ClosedPorts({ dataPlane, stateDir: settings.stateDir, log }),
    log,
  });
  return { offers, start: () => offers.start(), stop: () => offers.stop() };
}
