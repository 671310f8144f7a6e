/** Implements {@link HostFirewallPort}. For IPv6 it changes the host only while the gateway bridge has IPv6. */
import { join } from "node:path";
import { DockerUserRules } from "../../../../netns/host-firewall/docker-user.js";
import { ForwardingGuard, GUARD_NAMES, GUARD_NAMES_IPV6 } from "../../../../netns/host-firewall/forwarding-guard.js";
import { anotherPacketFilter, type PacketFilterName } from "../../../../netns/packet-filter/choose.js";
import { kernelHasIpv6 } from "../../../../netns/packet-filter/kernel-families.js";
import type { RuleFamily } from "../../../../netns/packet-filter/rules.js";
import { checkNodeTraffic } from "../../../host/node-firewall.js";
import { encryptedTraffic } from "../../../model/network/data-path.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { HostFirewallPort } from "./kernel-port.js";

/** The files in the state folder that say that tswarm has turned forwarding on. They describe the host, so they outlive a membership. */
const FORWARDING_RECORDS = { ip: "forwarding", ip6: "forwarding6" } as const;
/** The files there that say what the host's firewall was like while it had the chains of an engine. */
const ENGINE_RECORDS = { ip: "docker-user", ip6: "docker-user6" } as const;

export function hostFirewallPort(
  { bridgeName, vxlanPort, stateDir }: Pick<DataPlaneOptions, "bridgeName" | "vxlanPort" | "stateDir">,
  filterName: PacketFilterName | undefined,
): HostFirewallPort {
  const partsOf = (family: RuleFamily) => ({
    rules: new DockerUserRules(bridgeName, family, join(stateDir, ENGINE_RECORDS[family])),
    guard:
      filterName &&
      new ForwardingGuard({
        bridge: bridgeName,
        family,
        filter: anotherPacketFilter(filterName, family === "ip" ? GUARD_NAMES : GUARD_NAMES_IPV6),
        recordFile: join(stateDir, FORWARDING_RECORDS[family]),
      }),
  });
  const four = partsOf("ip");
  const six = partsOf("ip6");
  /** In "left", an earlier wanted state or an earlier run may have changed something for IPv6. */
  let ipv6: "wanted" | "left" | "clean" = kernelHasIpv6() ? "left" : "clean";
  const inUse = () => (ipv6 === "wanted" ? [four, six] : [four]);
  return {
    turnOnForwarding: (hasIpv6) => {
      if (ipv6 !== "clean" || hasIpv6) ipv6 = hasIpv6 ? "wanted" : "left";
      for (const { guard } of inUse()) guard?.turnOn();
    },
    apply: () => {
      for (const { rules, guard } of inUse()) {
        // In this order, because the guard may set a policy that only these rules let our packets pass.
        rules.apply();
        guard?.apply();
      }
      if (ipv6 !== "left") return;
      six.rules.clear();
      const isOff = six.guard?.turnOff() ?? true;
      six.guard?.apply();
      if (isOff) ipv6 = "clean";
    },
    observe: () => inUse().flatMap(({ rules, guard }) => [...rules.observe(), ...(guard?.observe() ?? [])]),
    keptClosedIn: () => inUse().flatMap(({ rules }) => rules.keptClosedIn),
    trafficPaths: (encryptions, nodes) =>
      checkNodeTraffic({ bridge: bridgeName, vxlanPort, nodes, ...encryptedTraffic(encryptions, vxlanPort) }),
    clear: () => {
      for (const { rules, guard } of ipv6 === "clean" ? [four] : [four, six]) {
        rules.clear();
        guard?.clear();
      }
    },
  };
}
