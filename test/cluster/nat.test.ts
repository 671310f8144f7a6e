/** Hosts behind routers with 1:1 NAT, which all advertise their public addresses: a and b share a site, and c has its own. */
import test from "ava";
import { natSite, PUBLIC_SUBNET, privateAddress } from "../../scripts/fabric/nat-site.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { ClusterSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { DEFAULT_ENCRYPTION_LABEL } from "../../src/model/encryption/default-encryption.js";
import { answersAt, running, webServer, withCluster } from "./with-cluster.js";

const asRoot = process.getuid?.() === 0 ? test.serial : test.serial.skip;
const HOSTS = { hosts: ["a", "b", "c"], clients: ["client"], subnet: PUBLIC_SUBNET, isFresh: true };
const UNENCRYPTED = ClusterSpec.fromPartial({ annotations: { labels: { [DEFAULT_ENCRYPTION_LABEL]: "none" } } });

asRoot("tunnels stay on a shared private network, and pass NAT where there is none", (t) =>
  withCluster(t, "nt", HOSTS, async (cluster) => {
    t.teardown(natSite(cluster.host("a"), cluster.host("b")));
    t.teardown(natSite(cluster.host("c")));
    const node = (name: string) => new NodeClient(cluster.nodeSocketOf(name));
    const publicOf = (name: string) => cluster.host(name).address;
    const form = async (worker: string, manager: string) => {
      const { workerJoinToken: joinToken } = await node("a").init({ advertiseAddr: publicOf("a"), spec: UNENCRYPTED });
      await node(worker).join({ joinToken, remoteAddrs: [`${manager}:2377`], advertiseAddr: publicOf(worker) });
    };
    const label = (host: string, name: string) =>
      new RegExp(`"tswarm.${name}": "(.*)"`).exec(cluster.control(["node", "inspect", host, "--format", "json"]))?.[1];
    const untilChecked = () =>
      cluster.until("net check finds nothing, also of gossip", async () => {
        const { status, stdout, stderr } = await cluster.outcomeMeanwhile(["net", "check"]);
        return status === 0 && !/WARNING/.test(stdout + stderr);
      });

    await form("b", privateAddress(0));
    await untilChecked();
    t.deepEqual([label("a", "tunnel-address"), label("b", "tunnel-address")], [0, 1].map(privateAddress));

    cluster.control(["network", "rm", "ingress"]);
    cluster.control(["network", "create", "--ingress", "--encrypted", "ingress"]);
    const joinToken = cluster.control(["join-token", "--quiet", "worker"]);
    const joining = node("c").join({
      joinToken,
      remoteAddrs: [cluster.remoteAddress("a")],
      dataPathAddr: publicOf("c"),
    });
    await t.throwsAsync(joining, { message: /uses IPsec, which does not work through NAT/ });
    await Promise.all([node("a").leave(true), node("b").leave(true)]);

    const init = cluster.outcome(["init", "--data-path-addr", publicOf("c"), "--network-encryption", "ipsec"], "c");
    t.regex(init.stderr, /is behind NAT, where IPsec/);

    await form("c", publicOf("a"));
    await cluster.until(
      "the first node announces its public address",
      () => label("a", "tunnel-address") === publicOf("a"),
    );
    t.is(label("c", "tunnel-address"), publicOf("c"));
    t.regex(label("c", "encryption.problem")!, /^ipsec: the node is behind NAT/);
    cluster.control([
      "service",
      "create",
      "--detach",
      "--name",
      "web",
      "--mode",
      "global",
      "-p",
      "8080:80",
      ...webServer(),
    ]);
    await cluster.until("both tasks run", () => running(cluster, "web").length === 2);
    const isTask = (line: string) => line.startsWith("web.") && line.endsWith(` ${publicOf("client")}`);
    const untilServed = (name: string) =>
      cluster.until(
        `both tasks answer through ${name}`,
        () => answersAt(cluster, publicOf(name)).filter(isTask).length === 2,
      );
    await untilServed("a");
    await cluster.stopDaemon("c");
    await cluster.startWaiting("c");
    await untilChecked();
    await untilServed("c");
    // It has begun with the public address both times.
    t.notRegex(cluster.logs(), /^c: .*network settings have changed/m);
  }),
);
