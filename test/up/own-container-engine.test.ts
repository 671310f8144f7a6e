/** A project's replicas start again in their own containers, with real engines on two hosts. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { runFolder } from "../../src/daemon/state/run-folder.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { start } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";

const HOSTS = ["host1", "host2"];
const withCluster = sharedCluster("oc", { hosts: HOSTS, engines: {}, timeoutMs: 400_000 });

/** Each start adds a row to a file outside of any volume, and prints how many there are. */
const PROGRAM = `trap 'echo bye; exit 0' TERM; cat /greeting /run/secrets/key | xargs >>/rows; echo start $$(wc -l </rows); sleep 1000 & wait`;
const WEB = {
  image: "own:1",
  command: ["sh", "-c", PROGRAM],
  restart: "always",
  volumes: ["./greeting:/greeting:ro"],
  secrets: ["key"],
  healthcheck: { test: ["CMD", "true"], interval: "1s" },
  deploy: { update_config: { order: "start-first", monitor: "0s" }, restart_policy: { delay: "0s" } },
};

test.serial("a replica keeps its container until its service is changed or forced", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["own:1"] }));
    const write = (name: string, text: string) => writeFileSync(join(cluster.directory, name), text);
    write("compose.yaml", JSON.stringify({ name: "own", services: { web: WEB }, secrets: { key: { file: "./key" } } }));
    write("greeting", "hi\n");
    write("key", "secret\n");
    const run = (line: string) =>
      start(["-s", cluster.socket, ...splitWords(line)!], {}, { cwd: cluster.directory }).outcome;
    const tsctl = async (line: string) => {
      const { status, stdout, stderr } = await run(line);
      t.is(status, 0, `${line}: ${stderr}`);
      return stdout;
    };
    const docker = (host: string, ...words: string[]) =>
      execFileSync("docker", words, { env: cluster.engines.clientEnvironment(host), encoding: "utf8" }).trim();
    const containers = (...flags: string[]) =>
      HOSTS.flatMap((host) => {
        const ids = docker(host, "ps", "-q", ...flags, "--filter", "label=com.docker.swarm.service.name=own_web");
        return ids === "" ? [] : ids.split("\n").map((id) => ({ host, id }));
      });
    const hasRows = async (count: number) => (await run("exec web cat /rows")).stdout === "hi secret\n".repeat(count);

    // A reboot ends the engine and the daemon, and empties the folder with the container's secret.
    const reboot = async (rows: number) => {
      const before = containers();
      const { host } = before[0]!;
      const files = join(runFolder(cluster.nodeId(host)), "containers");
      await cluster.powerOff(host);
      cluster.run(host, ["rm", "-r", files]);
      cluster.heal(host);
      await cluster.engines.of(host).restart();
      await cluster.startDaemon(host);
      await cluster.until("the replica is back after the reboot", () => containers().length > 0);
      t.deepEqual(containers(), before);
      await cluster.until("the replica has its rows", () => hasRows(rows));
    };

    // The replica begins on the manager's host, and later moves to the worker's.
    await tsctl("node update --availability pause host2");
    await tsctl("up --resolve-image never --verify 0s");
    await tsctl("node update --availability active host2");
    const first = containers();
    const { host, id } = first[0]!;
    await tsctl("restart --verify 0s");
    docker(host, "kill", id);
    await cluster.until("the replica is back after its crash", () => hasRows(3));
    t.is(await tsctl("logs --no-log-prefix"), "start 1\nbye\nstart 2\nstart 3\n");
    t.is(await tsctl("logs --no-log-prefix -n 1"), "bye\nstart 2\nstart 3\n");

    // Only the last task stays in the history, and the first, for which the container was made, is gone.
    await tsctl("cluster update --task-history-limit 1");
    await tsctl("stop");
    await cluster.stopDaemon(host);
    await cluster.startDaemon(host);
    const areReady = () => cluster.outcome(["node", "ls"]).stdout.match(/Ready.*docker/g)?.length === HOSTS.length;
    await cluster.until("both nodes run containers", areReady);
    await tsctl("start --verify 0s");
    t.true(await hasRows(4));
    t.deepEqual(containers("-a"), first);
    t.is(
      docker(host, "ps", "--format", "{{.Names}}", "--filter", `id=${id}`),
      `own_web.1.${(await tsctl("ps -q")).trim()}`,
    );
    t.is(await tsctl("exec web cat /etc/hostname"), `${id}\n`);

    // With this period, no node is declared down while it reboots.
    await tsctl("cluster update --dispatcher-heartbeat 2m");
    await reboot(5);

    await tsctl("node update --availability pause host1");
    await tsctl("up --resolve-image never --verify 0s --force-recreate");
    await tsctl("node update --availability active host1");
    t.true(await hasRows(1));
    await cluster.until("the old container is gone", () => containers("-a").every((one) => one.id !== id));
    t.like(containers(), [{ host: "host2" }]);
    await reboot(2);
    write("greeting", "hello\n");
    await tsctl("stop");
    await tsctl("up --resolve-image never --verify 0s");
    t.is(await tsctl("exec web cat /rows"), "hi secret\nhi secret\nhello secret\n");
    await tsctl("down");
    await cluster.until("no container is left", () => containers("-a").length === 0);
  });
});

test.serial("a replica in the host's network takes its container back after docker start", async (t) => {
  await withCluster(t, async (cluster) => {
    const { restart, deploy } = WEB;
    const command = ["sh", "-c", PROGRAM.replace("cat /greeting /run/secrets/key", "echo row")];
    const web = {
      image: "own:1",
      command,
      restart,
      network_mode: "host",
      deploy: { restart_policy: deploy.restart_policy },
    };
    const file = join(cluster.directory, "host.yaml");
    writeFileSync(file, JSON.stringify({ name: "host", services: { web } }));
    await cluster.engines.load(makeImage({ tags: ["own:1"] }));
    const tsctl = (line: string) => start(["-s", cluster.socket, "-f", file, ...line.split(" ")]).outcome;
    t.like(await tsctl("up --resolve-image never --verify 0s"), { status: 0 });
    const taskId = async () => (await tsctl("ps -q")).stdout.trim();
    const first = await taskId();
    const docker = (host: string, ...words: string[]) =>
      execFileSync("docker", words, { env: cluster.engines.clientEnvironment(host), encoding: "utf8" }).trim();
    const running = (host: string) => docker(host, "ps", "-q", "--filter", "name=host_web");
    const host = HOSTS.find((one) => running(one) !== "")!;
    const id = running(host);
    await tsctl("stop");
    docker(host, "start", id);
    t.like(await tsctl("start --verify 0s"), { status: 0 });
    t.not(await taskId(), first);
    t.is(running(host), id);
    t.regex(docker(host, "logs", id), /start 2\nbye\nstart 3$/);
    t.like(await tsctl("down"), { status: 0 });
  });
});
