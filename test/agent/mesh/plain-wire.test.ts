/** Tests what a network without encryption puts on the wire. Docker's nodes and the firewalls between hosts rely on that. */
import { kernelTest } from "../../kernel/kernel-test.js";
import { type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import {
  carry,
  changesFor,
  DATA_PATH_PORT,
  expectedVxlan,
  HEADER_BYTES,
  IP_HEADER_BYTES,
  networkOf,
  readVxlan,
} from "./wire-pair.js";

const NETWORKS = [networkOf("low", 4096, 1), networkOf("high", 16_777_215, 2)];
/** It fills a packet of the networks' MTU. */
const TEXT = "x".repeat(1450 - HEADER_BYTES);

kernelTest(
  "a task's longest packet fills one datagram of VXLAN, with its network's VNI, to the cluster's port",
  { needs: ["nftables", "vxlan"] },
  async (t) => {
    const work = async (hosts: MeshHosts): Promise<void> => {
      for (const host of hosts.hosts) await host.change({ kind: "restored" }, ...changesFor(hosts, host, NETWORKS, 1));
      for (const network of NETWORKS) {
        const [packet, ...others] = await carry(hosts, network, TEXT);
        t.is(others.length, 0);
        t.is(packet!.length, 1500);
        t.deepEqual(readVxlan(packet!.subarray(IP_HEADER_BYTES)), expectedVxlan(network, TEXT));
      }
    };
    await withMeshHosts(t, "pw", 2, work, [{ vxlanPort: DATA_PATH_PORT }, { vxlanPort: DATA_PATH_PORT }]);
  },
);
