/** Probes the kinds of links that the kernel supports, and which addresses links can have. */
import { addAddress } from "../route/address.js";
import type { LinkSpec } from "../route/link.js";
import { addLink, setLink } from "../route/link-operations.js";
import { RouteSocket } from "../route/socket.js";
import { type FeatureProbe, scratchProbe } from "./probe.js";

function linkProbe(minimumKernel: string, describe: string, spec: LinkSpec): FeatureProbe {
  return scratchProbe(spec.kind, minimumKernel, describe, () => {
    using socket = RouteSocket.open();
    const operation = addLink(spec);
    socket.execute(operation);
    return operation.describe();
  });
}

export const vxlanFeature = linkProbe("3.7", "VXLAN devices: carry overlay networks between hosts", {
  kind: "vxlan",
  name: "probe0",
  up: true,
  vxlan: { vni: 1, port: 4789, learning: false, proxy: true, l2Miss: true, l3Miss: true },
});

export const bridgeFeature = linkProbe("2.6", "bridges: connect a network's sandboxes on one host", {
  kind: "bridge",
  name: "probe0",
  up: true,
});

export const vethFeature = linkProbe("2.6.24", "veth pairs: connect a sandbox to its network", {
  kind: "veth",
  name: "probe0",
  peer: { name: "probe1" },
});

export const dummyFeature = linkProbe("2.6", "dummy devices", { kind: "dummy", name: "probe0" });

/** Interface index of the loopback link, which is the first of every namespace. */
const LOOPBACK_INDEX = 1;

export const ipv6Feature = scratchProbe("ipv6", "2.6", "IPv6: dual-stack overlay networks", () => {
  using socket = RouteSocket.open();
  socket.execute(setLink({ index: LOOPBACK_INDEX }, { up: true }));
  const operation = addAddress({ linkIndex: LOOPBACK_INDEX, address: "fd00::1", prefixLength: 64 });
  socket.execute(operation);
  return operation.describe();
});
