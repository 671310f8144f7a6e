/** The label by which IPv6 clients reach the published ports of a service through the kernel, instead of the agents' relay. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Label, oneOf, serviceLabel } from "../labels/label.js";

export const NATIVE_IPV6_LABEL = "tswarm.ports.ipv6";

export const NATIVE_IPV6_LABELS: readonly Label[] = [
  serviceLabel(
    NATIVE_IPV6_LABEL,
    "how IPv6 clients reach its published ports: relayed over IPv4 (the default), or natively with their own addresses",
    oneOf("relay", "native"),
  ),
];

type PortsSpec = Partial<Pick<ServiceSpec, "annotations" | "endpoint">>;

export function asksForNativeIpv6(spec: PortsSpec | undefined): boolean {
  return spec?.annotations?.labels[NATIVE_IPV6_LABEL] === "native";
}

/** Whether a service has the label, and ports for which it counts. */
export function hasNativeIpv6(spec: PortsSpec | undefined): boolean {
  return asksForNativeIpv6(spec) && (spec?.endpoint?.ports.length ?? 0) > 0;
}

/** Whether one of those ports is in the routing mesh. */
export function hasNativeMeshPort(spec: PortsSpec | undefined): boolean {
  const ports = asksForNativeIpv6(spec) ? (spec?.endpoint?.ports ?? []) : [];
  return ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS);
}
