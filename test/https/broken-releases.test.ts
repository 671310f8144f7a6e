/** Deploys a version that answers only 500 with start-first, 20 times with each client, while visitors send requests. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { librariesOf, makeImage } from "../../scripts/fabric/image.js";
import type { Outcome } from "../../scripts/fabric/tsctl.js";
import { BUILD } from "../../src/host/installation.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { running } from "../cluster/with-cluster.js";
import { KeepAliveLoad } from "./keep-alive-load.js";
import { useHttpsBed } from "./use-bed.js";

/** For each of a client's two commands. */
const RELEASES = 10;
const DEADLINE = "15s";
const REQUESTS_PER_SECOND = 40;
const SERVER = "/usr/sbin/haproxy";
/** Version 1 answers with what the load reads of programs/backend.ts. */
const CONFIG = `global
  maxconn 100
frontend site
  mode http
  bind :8000
  timeout client 5m
  option http-buffer-request
  http-request return status 500 unless { env(VERSION) -m str 1 }
  http-request return content-type application/json lf-string '{"version":"1","bodyBytes":%[req.body_len]}'
`;

const bed = useHttpsBed(test, "bz", { hosts: ["host1", "host2"], engines: {} });

test.serial.before(async () => {
  const program = Object.fromEntries([SERVER, ...librariesOf(SERVER)].map((path) => [path, readFileSync(path)]));
  const config = { Cmd: [SERVER, "-f", "/config"], StopSignal: "SIGKILL" };
  await bed().cluster.engines.load(makeImage({ tags: ["site:1"], files: { ...program, "/config": CONFIG }, config }));
  await bed().tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed().enable();
});

function tsctl(line: string): Promise<Outcome> {
  return bed().cluster.outcomeMeanwhile(line.split(" "));
}

function docker(line: string): Promise<Outcome> {
  const { socket, directory } = bed().cluster;
  const flags = ["--config", directory, "--host", `unix://${localSockets(socket).docker}`];
  // Debian 12's client cannot wait for a stack.
  const path = `PATH=${BUILD}/docker-cli/usr/bin:${process.env.PATH}`;
  return bed().run("host1", ["env", path, "timeout", "300", "docker", ...flags, ...line.split(" ")]);
}

function stackDeploy(stack: string, version: number, failureAction: string): string {
  const labels = {
    "tswarm.http.host": `${stack}.example.test`,
    "tswarm.http.port": "8000",
    "tswarm.update.progress-deadline": version === 1 ? "10m" : DEADLINE,
  };
  const deploy = { replicas: 2, labels, update_config: { order: "start-first", failure_action: failureAction } };
  const web = { image: "site:1", environment: { VERSION: String(version) }, deploy };
  const file = join(bed().cluster.directory, `${stack}.yaml`);
  writeFileSync(file, JSON.stringify({ version: "3.8", services: { web } }));
  return `stack deploy --resolve-image never -c ${file} ${stack}`;
}

function serviceUpdate(stack: string, version: number, failureAction: string): string {
  const flags = `--update-failure-action ${failureAction} --label-add tswarm.update.progress-deadline=${DEADLINE}`;
  return `service update --env-add VERSION=${version} ${flags} ${stack}_web`;
}

const COMMANDS: Readonly<Record<string, (...release: Parameters<typeof stackDeploy>) => Promise<Outcome>>> = {
  "tsctl stack deploy": (...release) => tsctl(`${stackDeploy(...release)} --rollback-on-failure`),
  "tsctl service update": (...release) => tsctl(serviceUpdate(...release)),
  "docker stack deploy": (...release) => docker(`${stackDeploy(...release)} --detach=false`),
  "docker service update": (...release) => docker(serviceUpdate(...release)),
};

for (const [command, deploy] of Object.entries(COMMANDS)) {
  test(`${command} fails and is rolled back, and no request fails`, async (t) => {
    const { cluster } = bed();
    const stack = command.replaceAll(" ", "-");
    const [service, host] = [`${stack}_web`, `${stack}.example.test`];
    await bed().point(host);
    await bed().tsctl(...stackDeploy(stack, 1, "pause").split(" "));
    await bed().untilServed(host);
    const taskIds = (): string =>
      running(cluster, service)
        .map(({ id }) => id)
        .join();
    const good = taskIds();
    const load = new KeepAliveLoad(bed(), host, REQUESTS_PER_SECOND);
    await load.untilMore(REQUESTS_PER_SECOND);
    const byDocker = command.startsWith("docker");
    for (let version = 2, counted = 0; counted < RELEASES; version++) {
      const pauses = counted % 2 === 0;
      const { status, stdout, stderr } = await deploy(stack, version, pauses ? "pause" : "rollback");
      // Docker's client takes a completed rollback for a success, whoever has asked for it.
      if (pauses || !byDocker) t.is(status, 1, stdout + stderr);
      if (pauses && command !== "tsctl stack deploy")
        t.like(await (byDocker ? docker : tsctl)(`service rollback ${service}`), { status: 0 });
      t.regex(await bed().tsctl("service", "inspect", "--format", "{{json .Spec}}", service), /"VERSION=1"/);
      await cluster.until("only the first tasks run", () => taskIds() === good);
      // On a busy machine, the deadline may pass before the container has started.
      if ((stdout + stderr).includes("answers 500")) counted++;
      t.true(version - counted < RELEASES, stdout + stderr);
    }
    const { requests, failures, versions } = await load.stop();
    t.log(`${requests} requests`);
    t.deepEqual({ failures, versions }, { failures: [], versions: ["1"] });
  });
}
