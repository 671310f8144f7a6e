/** Docker's objects under tswarm's leader and on its nodes, and tswarm's beside Docker's. */
import test, { type ExecutionContext } from "ava";
import { DockerObjects, IMAGE } from "./docker-objects.js";
import { withHosts } from "./with-hosts.js";

const CREATE = "service create --detach --no-resolve-image";

/** Checks the tasks of both nodes, which come from one service. */
async function tasksWork(t: ExecutionContext, hosts: DockerObjects): Promise<void> {
  for (const host of ["d", "t"]) {
    const seen = await hosts.inTask(host, "shop_web", "hostname; cat /banner /run/secrets/password");
    t.is(seen, `web-${host}\nservice=shop_web\ncorrect horse`);
  }
  const logs = await hosts.docker("service logs shop_web");
  for (const host of ["d", "t"]) t.regex(logs, new RegExp(`@${host} +\\| started`));
}

/** Checks that the container of `shop_proxy` has the same socket as the tasks that ask for tswarm's. */
async function hasSwarmSocket(t: ExecutionContext, hosts: DockerObjects): Promise<void> {
  t.regex(await hosts.inTask("t", "shop_proxy", "grep docker.sock /proc/self/mountinfo"), /task-api\/full\.sock/);
}

/** Makes changes that mean nothing for tasks, with each client. */
async function changeNothing(hosts: DockerObjects, nodeId: string): Promise<void> {
  await hosts.tsctl(`stack deploy --detach -c ${hosts.stackFile} shop`);
  await hosts.throughSocket(`stack deploy -c ${hosts.stackFile} shop`);
  await hosts.tsctl("service scale --detach shop_web=2 shop_db=1 legacy=1");
  await hosts.throughSocket("service scale --detach shop_web=2 shop_db=1");
  await hosts.docker("service scale --detach shop_web=2 shop_db=1");
  await hosts.tsctl(`service update --detach --constraint-add node.id==${nodeId} shop_db`);
  await hosts.throughSocket(`service update --detach --constraint-rm node.id==${nodeId} shop_db`);
  await hosts.untilReconciled();
}

test.serial("tswarm's leader takes over Docker's objects and gives them back, and no task notices", (t) =>
  withHosts(t, "io", { hosts: ["d", "t"] }, async (cluster, swarm) => {
    const hosts = new DockerObjects(cluster, swarm);
    await hosts.prepare();
    await swarm.init("d");
    await hosts.joinDocker("t", "d");
    await hosts.until("d", ["node", "inspect", "t", "--format", "{{.Description.Engine.Plugins}}"], (plugins) =>
      plugins.includes("Runtime container"),
    );
    await hosts.create();
    await tasksWork(t, hosts);
    await hasSwarmSocket(t, hosts);
    const before = await hosts.allocations();
    const dockerId = await swarm.nodeId("d");

    await hosts.until("d", ["node", "promote", "t"]);
    await hosts.untilStatuses(["d", "t"], { d: "Leader", t: "Reachable" });
    await changeNothing(hosts, dockerId);
    t.deepEqual(await hosts.allocations(), before, "after changes through tswarm's follower");

    await hosts.until("t", ["debug", "transfer", "t"]);
    await hosts.untilStatuses(["d", "t"], { d: "Reachable", t: "Leader" });
    await changeNothing(hosts, dockerId);
    t.deepEqual(await hosts.allocations(), before, "under tswarm's leader");
    await tasksWork(t, hosts);
    t.regex(await hosts.tsctl("volume ls"), / shop_data +d /);

    await hosts.until("t", ["node", "demote", "t"]);
    await hosts.untilStatuses(["d"], { d: "Leader", t: "" });
    await hosts.docker("service scale --detach shop_web=2 shop_db=1");
    await hosts.untilReconciled();
    t.deepEqual(await hosts.allocations(), before, "under Docker's leader again");

    await hosts.until("d", ["node", "promote", "t"]);
    await hosts.untilStatuses(["d", "t"], { d: "Leader", t: "Reachable" });
    await hosts.until("t", ["debug", "transfer", "t"]);
    await hosts.untilStatuses(["d", "t"], { d: "Reachable", t: "Leader" });
    await hosts.docker("service scale --detach shop_web=3");
    await hosts.untilUp("shop_web", 3);
    const [added] = (await hosts.allocations()).filter((line) => !before.includes(line));
    t.regex(added!, /running \[10\.0\.0\.(1[2-9]|2\d)\d\/24\]/, "a spare address, and not one after a minute");
    await hosts.tsctl("service update --force shop_proxy");
    await hasSwarmSocket(t, hosts);
    await hosts.docker("network create --driver overlay fresh");
    await hosts.until("t", ["network", "inspect", "fresh"], (text) => /\b10\.0\.\d+\.0\/24/.test(text));

    const byNameOrId = `secret ls --filter name=password --filter id=${dockerId} --format {{.Name}}`;
    t.is(await hosts.docker(byNameOrId), "password");
    await t.throwsAsync(hosts.tsctl("service create --detach --name plain -- true"), {
      message: /the process runtime needs tswarm on all managers, because Docker's .*migrate host" on d first/s,
    });
    await hosts.docker(`${CREATE} --name slow --mode global --network fresh ${IMAGE} sleep 86400`);
    await hosts.untilUp("slow", 2);
    // Its tasks ignore SIGTERM, so they are still there when the network goes.
    await hosts.docker("service rm slow");
    await hosts.docker("network rm fresh");
    await hosts.untilReconciled();
  }),
);

test.serial("dockerd runs the tasks of tswarm's leader, and only those that it can", (t) =>
  withHosts(t, "in", { hosts: ["t", "d"] }, async (cluster, swarm) => {
    const hosts = new DockerObjects(cluster, swarm);
    await hosts.prepare();
    await cluster.startDaemon("t");
    await swarm.join("d", "t", await hosts.tsctl("join-token --quiet worker"));
    await hosts.untilStatuses(["t"], { d: "", t: "Leader" });
    const nodesOf = async (service: string) =>
      (await hosts.tsctl(`service ps ${service} --filter desired-state=running --format {{.Node}}`)).split("\n").sort();

    await hosts.tsctl("service create --name plain --mode global -- sleep 86400");
    t.deepEqual(await nodesOf("plain"), ["t"]);
    await t.throwsAsync(hosts.tsctl("node promote d"), { message: /runs Docker.*plain uses the process runtime/ });
    await hosts.tsctl("service create --detach --name stuck --constraint node.hostname==d -- true");
    await hosts.until("t", ["service", "ps", "--no-trunc", "stuck"], (text) =>
      text.includes("Docker does not support the process runtime"),
    );

    await hosts.tsctl("network create back");
    const checked = "--health-cmd true --health-interval 1s --network back --publish 8080:80";
    await hosts.tsctl(`service create --name web --replicas 2 ${checked} --image ${IMAGE}`);
    t.deepEqual(await nodesOf("web"), ["d", "t"]);
    for (const order of ["stop-first", "start-first"]) {
      await hosts.tsctl(`service update --force --update-order ${order} --update-monitor 1s web`);
    }
    t.is(await hosts.tsctl("service ls --filter name=web --format {{.Replicas}}"), "2/2");
    t.regex(await hosts.tsctl("service logs web"), /@d +\| stopped/);

    const volume = "--mount type=volume,source=data,target=/data";
    await hosts.tsctl(`service create --name db --constraint node.hostname==d ${volume} --image ${IMAGE}`);
    await hosts.inTask("d", "db", "echo kept > /data/row");
    await hosts.tsctl("service update --constraint-rm node.hostname==d db");
    await hosts.tsctl("node update --availability drain d");
    await hosts.until("t", ["service", "ps", "--no-trunc", "db"], (text) => text.includes("node d, which is drained"));
    await hosts.until("d", ["ps", "--quiet"], (containers) => containers === "");
    await hosts.untilUp("web", 2, "t");
    await hosts.tsctl("node update --availability active d");
    await hosts.untilUp("db", 1, "t");
    t.is(await hosts.inTask("d", "db", "cat /data/row"), "kept");
  }),
);
