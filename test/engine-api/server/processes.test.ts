/** Docker's client on nodes without an engine, a manager and a worker: their tasks are processes. Needs root. */
import { spawnSync } from "node:child_process";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { localSockets } from "../../../src/model/nodes/local-sockets.js";
import { withCluster } from "../../cluster/with-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("without an engine processes are listed as containers, inspected, read and stopped, on workers too", async (t) => {
  const setting = { hosts: ["host1", "host2"], daemonArguments: ["--engine-socket", "off"] };
  const config = temporaryDirectory(t);
  await withCluster(t, "ep", setting, async (cluster) => {
    const on = (host: string) => {
      const env = {
        PATH: process.env.PATH,
        DOCKER_CONFIG: config,
        DOCKER_HOST: `unix://${localSockets(cluster.socketOf(host)).docker}`,
      };
      return (...args: readonly string[]) => {
        const { stdout, stderr } = spawnSync("docker", args, { env, encoding: "utf8", timeout: 30_000 });
        return `${stdout}${stderr}`.trim();
      };
    };
    cluster.control(["network", "create", "time"]);
    cluster.control([
      ...["service", "create", "--detach", "--name", "clock", "--mode", "global", "--network", "time", "--"],
      ...["sh", "-c", "echo it ticks; exec sleep 1000000"],
    ]);
    const docker = on("host2");
    await until("the process is listed", () => docker("ps").includes("clock."), { intervalMs: 100 });
    const name = docker("ps", "--format", "{{.Names}}");
    t.regex(name, new RegExp(`^clock\\.${cluster.nodeId("host2")}\\.\\w{25}$`));
    const form = '{{index .Config.Labels "com.docker.swarm.service.name"}} {{.State.Running}}';
    t.is(docker("inspect", "--type", "container", "--format", form, name), "clock true");
    t.is(docker("ps", "--filter", "network=time", "--format", "{{.Networks}}"), "time");
    t.is(docker("ps", "--filter", "network=ingress", "--quiet"), "");
    t.is(docker("ps", "--filter", "annotation=any", "--quiet"), "");
    t.is(docker("network", "ls", "--format", "{{.Name}}"), "ingress\ntime");
    t.is(docker("network", "inspect", "--format", "{{range .Containers}}{{.Name}}{{end}}", "time"), name);
    await until("its output is logged", () => docker("logs", name).includes("it ticks"), { intervalMs: 100 });
    t.is(docker("stop", name), name);
    t.regex(docker("run", "any"), /this node has no Docker Engine/);
    t.is(docker("info", "--format", "{{.Swarm.LocalNodeState}} {{.Name}}"), "active host2");
    t.regex(on("host1")("service", "ls"), /clock +global/);
    t.regex(on("host2")("service", "ls"), /Worker nodes can't be used to view or modify cluster state/);
  });
});
