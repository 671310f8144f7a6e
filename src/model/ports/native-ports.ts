/** Describes native ports as a host's firewall meets them. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { NativePort } from "../../api/generated/tswarm/v1/probe.js";
import { hasNativeIpv6 } from "./native-ipv6.js";
import { portRanges, publishedText } from "./port-ranges.js";
import { restrictionOf } from "./publish-label.js";

/** Stands for a port whose number the cluster has yet to choose: the first of their range. */
const UNCHOSEN_PORT = 30_000;
const MAX_NAMED = 5;

/** Returns the native ports of a specification that the one before it lacks, or has on other addresses. */
export function newNativePorts(spec: ServiceSpec | undefined, before: ServiceSpec | undefined): readonly NativePort[] {
  const known = new Set(nativePorts(before).map((port) => JSON.stringify(port)));
  return nativePorts(spec).filter((port) => !known.has(JSON.stringify(port)));
}

function nativePorts(spec: ServiceSpec | undefined): readonly NativePort[] {
  if (!hasNativeIpv6(spec)) return [];
  const { addressesOf } = restrictionOf(spec);
  return spec!.endpoint!.ports.flatMap((port) => {
    const addresses = addressesOf(port);
    if (addresses?.length === 0) return [];
    const publishedPort = port.publishedPort || UNCHOSEN_PORT;
    return {
      protocol: Protocol[port.protocol]?.toLowerCase() ?? "",
      publishedPort,
      targetPort: port.publishMode === PublishMode.HOST ? port.targetPort : publishedPort,
      addresses: [...(addresses ?? [])],
    };
  });
}

/** Returns "port 25/tcp", or "ports 25/tcp, 53/udp". */
export function nativePortsText(ports: readonly NativePort[]): string {
  const names = [...new Set(portRanges(ports).map((port) => `${publishedText(port)}/${port.protocol}`))];
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return `${names.length === 1 ? "port" : "ports"} ${names.slice(0, MAX_NAMED).join(", ")}${more}`;
}
