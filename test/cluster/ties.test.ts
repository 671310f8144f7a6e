/** Tests on real nodes, with Docker's CLI, that a service stays with its files when it is scaled up, drained or out of reach. */
import { existsSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { heartbeatSeconds, running, STEADY_LEADER, tasks, withCluster } from "./with-cluster.js";

const WRITER = ["sh", "-c", "echo row >>/mnt/rows; exec sleep 1000000"];
const CREATE = "service create --verify 0s --name";
/** The numbers of ext4, xfs, btrfs and zfs in statfs(2). */
const DISK_TYPES = [0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1];
const LIMIT_MS = 180_000;

test("a service stays with its files", async (t) => {
  const daemonArguments = [...STEADY_LEADER, "--heartbeat-period", String(heartbeatSeconds())];
  const setting = { hosts: ["host1", "host2"], managers: ["host1"], timeoutMs: LIMIT_MS, daemonArguments };
  await withCluster(t, "ti", setting, async (cluster) => {
    // All hosts share one file system. While host1 is paused, its view of a directory is not that of a node that could run a service.
    tsctl(cluster, "node update --availability pause host1");
    await scalingUp(t, cluster);
    if (DISK_TYPES.includes(statfsSync("/srv").type)) await localDirectory(t, cluster);
    else t.log("/srv is on a file system that ties no service");
    await sharedDirectory(t, cluster);
  });
});

async function scalingUp(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const DOCKER_HOST = `unix://${localSockets(cluster.socketOf("host1")).docker}`;
  const docker = new DockerCliUser(t, { PATH: process.env.PATH, DOCKER_CONFIG: cluster.directory, DOCKER_HOST });
  tsctl(cluster, `${CREATE} app --mount source=rows,target=/mnt --`, WRITER);
  await cluster.until("app has written", () => cluster.outcome(["exec", "app", "cat", "/mnt/rows"]).status === 0);
  tsctl(cluster, "node update --availability active host1");
  tsctl(cluster, "service update --verify 0s --replicas-max-per-node 3 app");
  await docker.fails("service scale --detach app=4", /scope=per-node/);
  await docker.docker("service scale --detach app=3");
  await cluster.until("app has three replicas", () => running(cluster, "app").length === 3);
  t.deepEqual(nodesOf(cluster, "app"), ["host2", "host2", "host2"]);
  tsctl(cluster, "service rm app");
}

async function localDirectory(t: ExecutionContext, cluster: Cluster): Promise<void> {
  // The usual place for temporary files is disposable.
  const folder = temporaryDirectory(t, "/srv");
  tsctl(cluster, "node update --availability pause host1");
  tsctl(cluster, `${CREATE} web --mount type=bind,source=${folder},target=/mnt --`, WRITER);
  await cluster.until("web has written", () => existsSync(join(folder, "rows")));
  const refused = cluster.outcome(["node", "retire", "--yes", "host2"]);
  t.is(refused.status, 1);
  t.regex(oneLine(refused.stderr), /service web has written to \S+ on host2/);

  tsctl(cluster, "node update --availability active host1");
  const warnings = tsctl(cluster, "node update --availability drain host2");
  t.regex(warnings, /a task of web will stay pending after the drain: directory \S+ has the service's files/);
  t.notRegex(warnings, /starts without the data/);
  await cluster.until("web waits", () => tasks(cluster, "web").some(({ error }) => /which is drained/.test(error)));
  await cluster.until("why names the directory", () => /waits for its files/.test(why(cluster, "web")));
  t.is(readFileSync(join(folder, "rows"), "utf8"), "row\n");

  tsctl(cluster, `volume pin ${directoryVolumeName(folder)} --node host1`);
  await cluster.until("web runs on host1", () => nodesOf(cluster, "web").join() === "host1");
  tsctl(cluster, "service rm web");
  tsctl(cluster, "node update --availability active host2");
}

async function sharedDirectory(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const folder = temporaryDirectory(t);
  const program = join(cluster.directory, "postgres");
  writeFileSync(program, "#!/bin/sh\nexec sleep 1000000\n", { mode: 0o755 });
  tsctl(cluster, "node update --availability pause host1");
  tsctl(cluster, `${CREATE} db --mount type=bind,source=${folder},target=/mnt -- ${program} -D /mnt`);
  tsctl(cluster, `${CREATE} twin --mount type=bind,source=${folder},target=/mnt --`, WRITER);
  tsctl(cluster, "node update --availability active host1");
  await cluster.stopDaemon("host2");
  await cluster.until("the twin is replaced", () => nodesOf(cluster, "twin").includes("host1"));
  await cluster.until("db waits", () => /which is down/.test(why(cluster, "db")));
  t.false(nodesOf(cluster, "db").includes("host1"));
  await cluster.startDaemon("host2");
}

function nodesOf(cluster: Cluster, service: string): readonly string[] {
  return running(cluster, service).map(({ node }) => node);
}

function why(cluster: Cluster, service: string): string {
  return cluster.outcome(["why", "--format", "json", service]).stdout;
}

/** Runs a command that must succeed. @returns its warnings */
function tsctl(cluster: Cluster, line: string, more: readonly string[] = []): string {
  const { status, stderr } = cluster.outcome([...line.split(" "), ...more]);
  if (status !== 0) throw new Error(`tsctl ${line}: ${stderr}`);
  return oneLine(stderr);
}
