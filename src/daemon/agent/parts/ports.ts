/** The parts that know which ports of the host are in use, and relay IPv6 clients to the published ones. */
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
      ingress: () => parts.proxy.state,
      dataPathPort: settings.dataPathPort,
      tunnelAddress: underlay.address,
    }),
    handlers: addressCheck(underlay),
  };
}

export function ipv6Clients({ options: { log }, parts }: PartContext): Part<Ipv6Clients> {
  const offers = new Ipv6Clients({ view: () => parts.gossip.directory.view(), tasks: () => parts.network.tasks, log });
  return { offers, start: () => offers.start(), stop: () => offers.stop() };
}
