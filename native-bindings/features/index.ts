/** Lists the kernel features that can be probed. */
import { espFeature, wireguardFeature, xfrmInterfaceFeature } from "./encryption.js";
import { bridgeFeature, dummyFeature, ipv6Feature, vethFeature, vxlanFeature } from "./links.js";
import { conntrackFeature, ipvsFeature, ipvsIpv6Feature, nfTablesFeature, nfTablesIpv6Feature } from "./netfilter.js";
import { type FeatureProbe, scratchProbe } from "./probe.js";

/** Probes network namespaces. Without them no other feature can be probed, and nothing here works. */
export const networkNamespaceFeature = scratchProbe(
  "netns",
  "3.0",
  "network namespaces, and permission to create them (root, CAP_SYS_ADMIN)",
  () => "create a network namespace",
);

/** All features, in the order in which they are shown to people. */
export const FEATURES: readonly FeatureProbe[] = [
  networkNamespaceFeature,
  bridgeFeature,
  vethFeature,
  vxlanFeature,
  nfTablesFeature,
  conntrackFeature,
  ipvsFeature,
  ipv6Feature,
  nfTablesIpv6Feature,
  ipvsIpv6Feature,
  espFeature,
  xfrmInterfaceFeature,
  wireguardFeature,
  dummyFeature,
];

export type { FeatureProbe, ProbeResult } from "./probe.js";
export {
  bridgeFeature,
  conntrackFeature,
  dummyFeature,
  espFeature,
  ipv6Feature,
  ipvsFeature,
  ipvsIpv6Feature,
  nfTablesFeature,
  nfTablesIpv6Feature,
  vethFeature,
  vxlanFeature,
  wireguardFeature,
  xfrmInterfaceFeature,
};
