/** A worker of one kind under a manager of the other. */
import test from "ava";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { withHosts } from "./with-hosts.js";

test("tswarmd is a ready worker of Docker's manager", (t) =>
  withHosts(t, "iw", { hosts: ["d", "t"] }, async (cluster, swarm) => {
    await swarm.init("d");
    await cluster.startWaiting("t");
    const joinToken = await swarm.token("d", "worker");
    await new NodeClient(cluster.nodeSocketOf("t")).join({ remoteAddrs: [cluster.remoteAddress("d")], joinToken });
    t.is(await swarm.docker("d", ["node", "inspect", "t", "--format", "{{.Status.State}}"]), "ready");
  }));
