/** Starts the data plane of a node's agent, and logs what it has found in the kernel. */
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import { overwrittenTimeouts } from "../../agent/network/kernel/timeout-flags.js";
import { ipv6Blocker } from "../../agent/network/wanted/ipv6-support.js";
import { ipv4PathMtu } from "../../model/network/network-mtu.js";
import type { AgentOptions } from "./agent-options.js";

/** The resync interval of the data plane. It trades the time that unnoticed drift in the kernel lasts against CPU time on an idle node. */
const RESYNC_INTERVAL_MS = 4000;

/** @throws Error with a message of one line when the kernel lacks what a node needs */
export async function startDataPlane(options: AgentOptions): ReturnType<typeof DataPlaneClient.start> {
  const { settings, underlay, nodeId, log } = options;
  const underlayMtu = ipv4PathMtu(underlay);
  for (const line of overwrittenTimeouts(settings.timeouts)) log(line, "warning");
  const { client, facts } = await DataPlaneClient.start(
    {
      nodeId,
      stateDir: settings.stateDir,
      vxlanPort: settings.dataPathPort,
      managerPort: settings.managerPort,
      tunnelAddress: underlay.address,
      boundAddress: underlay.boundAddress,
      underlayMtu,
      bridgeName: GATEWAY_BRIDGE,
      loadBalancer: settings.loadBalancer,
      clusterLoadBalancer: settings.clusterLoadBalancer,
      packetFilter: settings.packetFilter,
      timeouts: settings.timeouts,
      noDirectPath: settings.noDirectPath,
      lookIntervalMs: RESYNC_INTERVAL_MS,
    },
    log,
    options.onFailure,
  );
  log(
    `load balancer ${facts.loadBalancer}, packet filter ${facts.packetFilter}, overlay traffic via ${underlay.address} (${underlay.linkName})`,
  );
  if (underlay.boundAddress) log(`assuming 1:1 NAT from ${underlay.address} to ${underlay.boundAddress}`);
  for (const reason of [...facts.loadBalancerReasons, ...facts.packetFilterReasons]) log(`not used: ${reason}`);
  const blocker = ipv6Blocker({}, facts);
  if (blocker) log(`IPv6 is disabled on overlay networks: ${blocker}`);
  for (const reason of Object.values(facts.encryptionProblems)) log(`network encryption is unavailable with ${reason}`);
  return { client, facts };
}
