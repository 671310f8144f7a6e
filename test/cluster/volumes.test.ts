/** Tests volumes on real nodes: a node's tasks share them, and any manager can reach them. */
import { writeFileSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { withCluster } from "./with-cluster.js";

const IMAGE = "volumes:1";
/** A folder that every host has, and that this test leaves as it is. */
const TARGET = "/mnt";

test("what a process writes to a volume a container of another service reads, on the same node", async (t) => {
  await withCluster(t, "v", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE], config: { Volumes: { "/data": {} } } }));
    const onHost2 = ["--constraint", "node.hostname==host2"];
    const volumes = (...args: string[]) => cluster.control(["volume", ...args]);
    t.is(volumes("create", "--node", "host2", "--label", "tier=db", "data"), "data\n");
    cluster.control([
      ...["service", "create", "--name", "writer", ...onHost2, "--mount", `source=data,target=${TARGET}`],
      ...["--", "sh", "-c", `echo from a process >${TARGET}/greeting; exec sleep 1000000`],
    ]);
    cluster.control([
      ...["service", "create", "--name", "reader", ...onHost2, "--mount", "source=data,target=/data,readonly"],
      ...["--no-resolve-image", "--pull", "never", "--image", IMAGE],
      ...["--", "sh", "-c", "cat /data/greeting; touch /data/new 2>&1; exec sleep 1000000"],
    ]);
    await cluster.until("the container has read it", () => {
      const said = cluster.control(["service", "logs", "--raw", "reader"]);
      return said.includes("from a process") && said.includes("Read-only file system");
    });

    t.regex(
      volumes("ls"),
      /^DRIVER +VOLUME NAME +NODE +SIZE +SERVICES +STATE\nlocal +data +host2 +(?:\S+B +)?reader,writer +pinned\n$/,
    );
    const [found] = JSON.parse(volumes("inspect", "data", "--format", "json"));
    t.like(found, { node: "host2", driver: "local", labels: { tier: "db" } });
    t.deepEqual(found.users.map((name: string) => name.split(".")[0]).sort(), ["reader", "writer"]);
    t.throws(() => volumes("rm", "data"), { message: /remove data: volume is in use - \[.*writer\.1\..*\]/ });

    volumes("create", "--node", "host1", "other");
    t.is(volumes("rm", "other"), "other\n");

    await sparesNamedVolumes(t, cluster);
    await removesAfterEnd(t, cluster);

    // When a node leaves, its tasks and whatever held their volumes are removed, but the data stays.
    const left = cluster.outcome(["leave"], "host2");
    t.is(left.status, 0);
    t.regex(left.stderr, /warning: the data of these volumes stays on this host: data\n/);
    const docker = (...args: string[]) =>
      cluster.run("host2", ["docker", "--host", `unix://${cluster.engines.of("host2").socket}`, ...args]);
    t.is(docker("ps", "--all", "--quiet"), "");
    t.is(docker("volume", "ls", "--quiet"), "data\n");
  });
});

/** The stopped container of a task that has ended does not keep its volume. */
async function removesAfterEnd(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const flags = `--name once --restart-condition none --no-resolve-image --pull never --image ${IMAGE}`;
  cluster.control(`service create --detach ${flags} --mount source=scratch,target=/data -- true`.split(" "));
  await cluster.until("the task has ended", () => /Complete/.test(cluster.control(["service", "ps", "once"])));
  t.throws(() => cluster.control(["volume", "rm", "scratch"]), {
    message: /service once references it\s.*add --force/,
  });
  t.is(cluster.control(["volume", "rm", "--force", "scratch"]), "scratch\n");
  t.throws(() => cluster.control(["volume", "rm", "--force", "data"]), { message: /volume is in use/ });
  cluster.control(["service", "rm", "once"]);
}

/** Removes and prunes volumes with the real docker command, through the socket of the worker host2. */
async function sparesNamedVolumes(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const [manager, worker] = ["host1", "host2"].map((host) => {
    const address = `unix://${localSockets(cluster.socketOf(host)).docker}`;
    return new DockerCliUser(t, { PATH: process.env.PATH, DOCKER_CONFIG: cluster.directory, DOCKER_HOST: address });
  }) as [DockerCliUser, DockerCliUser];
  for (const name of ["rows", "junk", "--label keep kept"]) await worker.docker(`volume create ${name}`);
  const idle = `service create --detach --name idle --replicas 0 --no-resolve-image --mount source=rows,target=/rows ${IMAGE}`;
  t.regex(await manager.warnings(idle), /declares VOLUME \/data, which no mount covers/);

  t.is(await worker.docker("volume ls --quiet --filter dangling=true"), "junk\nkept");
  t.is(await worker.docker("volume ls --quiet --filter dangling=false"), "data\nrows");
  await worker.fails("volume rm rows", /service idle references it; --force removes it/);
  t.throws(() => cluster.control(["volume", "rm", "rows"]), {
    message: /service idle references it\s+To delete .* add --force/,
  });
  // In version 1.41 of the API every engine prunes named volumes too.
  const pruned = await worker.inVersion("1.41").docker("volume prune --force --filter label!=keep");
  t.regex(pruned, /^Deleted Volumes:\njunk\n\n/);
  t.is(await worker.docker("volume rm kept"), "kept");
  t.is(await worker.docker("volume ls --quiet"), "data\nrows");

  cluster.control(["volume", "pin", "rows", "--node", "host2"]);
  t.is(await worker.docker("volume rm --force rows"), "rows");
  t.notRegex(cluster.control(["volume", "ls"]), /rows/, "the pin is forgotten, and not reported as missing");
  await recordsAccess(t, cluster, manager);
  await sparesReleases(t, cluster, worker);
}

/** Prunes spare the volume and the local image of an earlier release, and a removal by name does not. */
async function sparesReleases(t: ExecutionContext, cluster: Cluster, worker: DockerCliUser): Promise<void> {
  await worker.docker("volume create shop_rows");
  await worker.docker(`create --name model --network none ${IMAGE} true`);
  for (const name of ["old", "junk"]) await worker.docker(`commit --message ${name} model ${name}:1`);
  await worker.docker("rm --volumes model");
  const file = `${cluster.directory}/compose.yaml`;
  for (const [name, image, volumes] of [
    ["old", "old:1", ["rows:/rows"]],
    ["new", IMAGE, []],
  ] as const) {
    const services = { [name]: { image, volumes, deploy: { replicas: 0 } } };
    writeFileSync(file, JSON.stringify({ services, volumes: { rows: {} } }));
    cluster.control(["stack", "deploy", "--detach", "--prune", "--resolve-image", "never", "-c", file, "shop"]);
  }
  t.notRegex(await worker.inVersion("1.41").docker("volume prune --force"), /shop_rows/);
  t.regex(await worker.docker("image prune --all --force"), /untagged: \S*junk:1/);
  t.regex(await worker.docker("image rm old:1"), /Untagged: old:1/);
  t.is(await worker.docker("volume rm shop_rows"), "shop_rows");
}

/** What docker does on a manager is in the history, without its arguments. */
async function recordsAccess(t: ExecutionContext, cluster: Cluster, manager: DockerCliUser): Promise<void> {
  await manager.docker(`run --detach --name box --network none --volume box:/data ${IMAGE} sleep 1000000`);
  t.is(await manager.docker("exec box echo password"), "password");
  await manager.docker("rm --force box");
  await manager.docker("volume rm box");
  for (const role of ["worker", "manager"]) await manager.docker(`swarm join-token --quiet ${role}`);
  const events = cluster.control(["events", "--until", "0s"]).split("\n");
  const accesses = events.filter((line) => line.includes("access=true") && line.includes("on host1"));
  t.deepEqual(
    accesses.map((line) => /message=([^,)]*)/.exec(line)?.[1]),
    [
      "volume other was deleted from host1 with its data",
      "exec opened in container box on host1",
      "volume box was deleted from host1 with its data",
      "the join tokens were read",
    ],
  );
}
