/** Tests a host whose address changes while everything runs: the cluster follows, and its published ports and tasks stay reachable. */
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { IS_SOAK } from "../soak.js";
import { answersAt, running, webServer, withCluster } from "./with-cluster.js";

interface NodeRow {
  readonly hostname: string;
  readonly status: string;
  readonly managerStatus: string;
}

/** Replaces the host's address, as happens when a DHCP lease expires. */
function moveTo(cluster: Cluster, host: string, address: string): void {
  cluster.run(host, ["ip", "address", "flush", "dev", "eth0"]);
  cluster.run(host, ["ip", "address", "add", `${address}/24`, "dev", "eth0"]);
}

const publish = ["service", "create", "--name", "web", "--mode", "global", "--publish", "8080:80"];

test("a manager's host, and then the leader's, gets another address", async (t) => {
  const hosts = ["host1", "host2", "host3"];
  await withCluster(t, "ac", { hosts, managers: hosts, clients: ["client"] }, async (cluster) => {
    cluster.control([...publish, ...webServer()]);
    const addresses = new Map(hosts.map((host) => [host, cluster.host(host).address]));
    const tasks = answersAt(cluster, addresses.get("host1")!);
    t.is(tasks.length, 3);
    const leader = await cluster.untilLeader();
    const follower = hosts.find((host) => host !== leader)!;
    const moves = [
      [follower, "192.168.99.71"],
      [leader, "192.168.99.72"],
    ] as const;
    // The leader comes back as a follower, so moving it alone covers most of both cases.
    for (const [host, address] of IS_SOAK ? moves : moves.slice(1)) {
      moveTo(cluster, host, address);
      addresses.set(host, address);
      await cluster.until(`${host} says where it is now`, () =>
        cluster.control(["join-token", "worker"], host).includes(`${address}:2377`),
      );
      await cluster.until("all managers are reached", () => {
        const nodes = JSON.parse(cluster.control(["node", "ls", "--format", "json"], follower)) as NodeRow[];
        return nodes.every(
          ({ status, managerStatus }) => status === "ready" && /^(leader|reachable)$/.test(managerStatus),
        );
      });
      await cluster.until(`every host answers for every task, ${host} at ${address} too`, () =>
        [...addresses.values()].every((at) => answersAt(cluster, at).join() === tasks.join()),
      );
    }
    t.is(running(cluster, "web").length, 3);
  });
});

test("a worker finds the only manager again by the address at which it joined", async (t) => {
  const known = "192.168.99.200";
  const setting = { hosts: ["host1"], clients: ["host2", "client"] };
  await withCluster(t, "aj", setting, async (cluster) => {
    cluster.run("host1", ["ip", "address", "add", `${known}/32`, "dev", "lo"]);
    cluster.run("host2", ["ip", "route", "add", known, "via", cluster.host("host1").address]);
    await cluster.startDaemon("host2", "--join-addr", `${known}:2377`);
    const worker = cluster.host("host2").address;
    cluster.control([...publish, ...webServer()]);
    await cluster.until("both tasks answer at the worker", () => answersAt(cluster, worker).length === 2);
    const tasks = answersAt(cluster, worker);
    moveTo(cluster, "host1", "192.168.99.73");
    cluster.run("host2", ["ip", "route", "replace", known, "via", "192.168.99.73"]);
    await cluster.until(
      "both tasks answer at the worker again",
      () => answersAt(cluster, worker).join() === tasks.join(),
    );
    cluster.control(["service", "update", "--publish-add", "8081:80", "web"]);
    t.is(running(cluster, "web").length, 2, "the worker still hears what the manager wants");
  });
});
