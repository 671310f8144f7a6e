/** Judges the host's rules for all published ports of a node, in both families. */
import { RouteSocket } from "../../native-bindings/route/index.js";
import { firewallsOf, type ObservedFirewall, readRuleset, withOurs } from "../../netns/host-firewall/firewalls.js";
import { isInIpset } from "../../netns/host-firewall/ipsets.js";
import { pairedIpv6 } from "../../overlay/paired-ipv6.js";
import type { PublishedService } from "../api/generated/tswarm/v1/node.js";
import type { NativePort } from "../api/generated/tswarm/v1/probe.js";
import { formatIp, type IpFamily, type IpRange, rangeAround, rangeOf } from "../model/network/address.js";
import { ALLOW_FROM_LABEL, type AllowList, readAllowList } from "../model/network/allow-lists.js";
import { coversAddress } from "../model/ports/host-address.js";
import { interfaceAddresses, ruleTexts } from "./native-ports.js";
import { familyOf, type InterfaceAddress, type Path } from "./outcome.js";
import { judgePort, type PortFinding } from "./port-rules.js";

export interface PublishingHost {
  readonly firewalls: Readonly<Record<IpFamily, readonly ObservedFirewall[]>>;
  readonly hostAddresses: readonly InterfaceAddress[];
  readonly bridge: string;
  /** Undefined until the bridge exists. */
  readonly bridgeSubnet: IpRange | undefined;
}

export type ServiceFinding = PortFinding & {
  readonly service: string;
  readonly port: NativePort;
  readonly family: IpFamily;
};

/**
 * Reads the network namespace that the calling thread is in.
 * @param readsIpsets only for packets with real addresses
 * @throws PacketFilterError, NetlinkError
 */
export function observePublishingHost(bridge: string, readsIpsets = false): PublishingHost {
  using socket = RouteSocket.open();
  const index = socket.links().find(({ name }) => name === bridge)?.index;
  const own = socket.addresses().find(({ linkIndex }) => linkIndex === index);
  const hostAddresses = interfaceAddresses(bridge);
  const read = (family: IpFamily) =>
    hostAddresses.some((one) => familyOf(one) === family)
      ? firewallsOf(
          readRuleset(family === 4 ? "ip" : "ip6", bridge, ruleTexts),
          (table) => withOurs(table, bridge),
          readsIpsets ? isInIpset : undefined,
        )
      : [];
  const bridgeSubnet = own && rangeAround(`${own.address}/${own.prefixLength}`);
  return { firewalls: { 4: read(4), 6: read(6) }, hostAddresses, bridge, bridgeSubnet };
}

/** Returns the address of the ingress sandbox, which also stands for those of tasks. */
export function sandboxAddress(bridgeSubnet: IpRange): string {
  return formatIp(4, bridgeSubnet.first + 2n);
}

export function allowListOfService({ allowFrom }: PublishedService): AllowList | undefined {
  return allowFrom === undefined ? undefined : readAllowList(ALLOW_FROM_LABEL, allowFrom);
}

/** Returns at most one finding for each port and family. Sets of nf_tables are read when a rule needs them. */
export function judgeServices(host: PublishingHost, services: readonly PublishedService[]): readonly ServiceFinding[] {
  const { firewalls, hostAddresses, bridge, bridgeSubnet } = host;
  if (!bridgeSubnet) return [];
  const sandbox = sandboxAddress(bridgeSubnet);
  const ownAddresses = [bridgeSubnet, ...hostAddresses.map(({ address }) => rangeOf(address)!)];
  const judge = (service: PublishedService, published: NativePort, family: IpFamily): PortFinding | undefined => {
    const { publishedPort, targetPort, addresses } = published;
    const port = { protocol: published.protocol as Path["port"]["protocol"], port: publishedPort };
    const isRelayed = family === 6 && !service.hasNativeIpv6;
    if (isRelayed && (port.protocol === "sctp" || published.isRelayClosed)) return undefined;
    const target = { link: bridge, address: family === 4 ? sandbox : pairedIpv6(sandbox), port: targetPort };
    const common = { firewalls: firewalls[family], port, target, isRelayed, ownAddresses };
    const list = allowListOfService(service);
    for (const hostAddress of hostAddresses.filter((one) => familyOf(one) === family)) {
      const own = { interfaceName: hostAddress.link, address: hostAddress.address };
      if (addresses.length > 0 && !addresses.some((one) => coversAddress(one, own))) continue;
      const finding = judgePort({ ...common, hostAddress, list });
      if (finding) return finding;
    }
    return undefined;
  };
  return services.flatMap((service) =>
    service.ports.flatMap((port) =>
      ([4, 6] as const).flatMap((family) => {
        const finding = judge(service, port, family);
        return finding ? { ...finding, service: service.name, port, family } : [];
      }),
    ),
  );
}
