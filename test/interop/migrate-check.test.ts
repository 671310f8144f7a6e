/** `tsctl migrate check` and `status` on a swarm of real engines, and the holds that they announce. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { execa } from "execa";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { chosenFirewallBackend } from "../../scripts/fabric/engine-choice.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import type { MigrationStatus } from "../../src/cli/migrate/status-text.js";
import type { Remark } from "../../src/migrate/check/findings.js";
import { lines } from "../migrate/surveys.js";
import { withHosts } from "./with-hosts.js";

const Cmd = ["sh", "-c", "trap exit TERM; sleep 9999 & wait"];
const SLOWLY = { intervalMs: 500 };
const DROP_TO_DOCKER0 = {
  iptables: ["iptables", "-I", "DOCKER-USER", "-o", "docker0", "-j", "DROP"],
  nftables: ["nft", "table ip site { chain forward { type filter hook forward priority -1; oifname docker0 drop; }; }"],
};

/** An operator of the hosts m, which is the manager, and w. */
class Operator {
  constructor(
    private readonly cluster: Cluster,
    private readonly swarm: DockerSwarm,
  ) {}

  docker(line: string, host = "m"): Promise<string> {
    return this.swarm.docker(host, line.split(" "));
  }

  async tsctl(line: string, host = "m"): Promise<{ exitCode?: number | undefined; all: string; stdout: string }> {
    const { cluster } = this;
    const words = [process.execPath, join(BUILD, "src/cli/main.js"), "-s", cluster.socketOf(host), ...line.split(" ")];
    const [program, ...args] = cluster.engines.command(cluster.host(host), words);
    const env = cluster.engines.clientEnvironment(host);
    return execa(program!, args, { env, reject: false, all: true, stdin: "ignore" });
  }

  async findings(flags = ""): Promise<string> {
    const { stdout } = await this.tsctl(`migrate check --format json${flags}`);
    return lines((JSON.parse(stdout) as { findings: Remark[] }).findings);
  }

  async status(host = "m"): Promise<MigrationStatus> {
    return JSON.parse((await this.tsctl("migrate status --format json", host)).stdout) as MigrationStatus;
  }

  /** Lists the running containers of a host, with their ids. */
  async containers(host: string, name = ""): Promise<readonly string[]> {
    const text = await this.docker(`ps --filter name=${name} --format {{.Names}}={{.ID}}`, host);
    return text.split("\n").filter(Boolean).sort();
  }

  async create(name: string, flags: string, count = 1): Promise<void> {
    await this.docker(`service create --detach --no-resolve-image --name ${name} --replicas ${count} ${flags}`);
    const running = async () => (await this.docker(`service ps ${name} --format {{.CurrentState}}`)).match(/Running/g);
    await until(`${name} runs`, async () => (await running())?.length === count, SLOWLY);
  }
}

test.serial("check names what stands in the way, and holds keep a volume without restarting its task", (t) =>
  withHosts(t, "mc", { hosts: ["m", "w"] }, async (cluster, swarm) => {
    const operator = new Operator(cluster, swarm);
    await cluster.engines.load(makeImage({ tags: ["idle:1"], config: { Cmd } }));
    await cluster.engines.load(makeImage({ tags: ["keeper:1"], config: { Cmd, Volumes: { "/data": {} } } }));
    await swarm.init("m");
    await operator.docker("network create --driver overlay --attachable shop");
    await operator.docker("network create --driver bridge --scope swarm lan");
    await operator.create("db", "--mount source=db,target=/data --health-cmd true --health-interval 1s idle:1");
    await operator.create("scratch", "keeper:1");
    await operator.docker("run --detach --name desk --network shop idle:1");
    await swarm.join("w", "m", await swarm.token("m", "worker"));
    await operator.create("queue", "--mount source=queue,target=/data idle:1");
    await operator.create("slots", "--replicas-max-per-node 1 --mount source=s{{.Task.Slot}},target=/data idle:1", 2);

    const state = async () => [
      await operator.docker("service inspect db queue slots scratch --format {{.Version.Index}}"),
      await operator.docker("node ls --format {{.ID}}={{.Status}}"),
      await operator.containers("m"),
      await operator.containers("w"),
    ];
    const before = await state();
    t.regex(await operator.findings(), /^refusal host m: tswarmd is not running/m);
    // This is what the package's installation does: it registers the runtime, which reloads the engine, and starts tswarmd.
    for (const host of ["m", "w"]) await cluster.startWaiting(host);
    const isRegistered = async (host: string) =>
      /tswarm/.test(await operator.docker("info --format {{.Runtimes}}", host));
    await until("the engines have reloaded", async () => (await isRegistered("m")) && isRegistered("w"), SLOWLY);
    t.notRegex((await operator.tsctl("doctor")).all, /swarm leave|live.restore/);

    const found = await operator.findings();
    t.deepEqual(found.match(/^refusal [^:]+/gm), ["refusal network lan", "refusal service slots"]);
    t.regex(found, /^interruption host m: data in anonymous volumes is lost: scratch$/m);
    t.regex(found, /^interruption host m: .*volumes are on that host\): db$/m);
    t.regex(found, /^interruption host w: .*volumes are on that host\): queue$/m);
    t.regex(found, /^interruption host m: standalone containers .*: desk$/m);
    const report = await operator.tsctl("migrate check");
    t.log(report.all);
    t.is(report.exitCode, 1);
    t.regex(report.all, /1\. w \(worker\)\n +2\. m \(leader\)/);
    t.notRegex(report.all, /.{81}/);
    t.regex((await operator.tsctl("migrate check", "w")).all, /this host is a worker/);
    t.regex(found, /^warning host w: the firewall was not checked/m);
    t.like(await operator.tsctl("migrate check --this-host", "w"), { exitCode: 0 });
    t.like(await operator.status(), { order: ["w", "m"], holds: [], temporaryNodes: [] });
    t.like(await operator.status("w"), { thisHost: { side: "docker" }, hosts: undefined });
    t.deepEqual(await state(), before, "neither the installation nor the checks have changed the swarm");

    await operator.docker("network rm lan");
    await operator.docker("service update --detach --label-add tswarm.volume.scope=per-node slots");
    await operator.docker("rm --force desk");
    t.is((await operator.tsctl("migrate check")).exitCode, 0);

    const move = async (line: string, host: string) => {
      const { exitCode, all } = await operator.tsctl(`migrate ${line} --yes`, host);
      t.is(exitCode, 0, all);
    };
    const holds = async () => (await operator.status()).holds!.map((one) => Object.values(one).join(" "));
    const db = await operator.containers("m", "db");
    const token = join(cluster.directory, "token");
    writeFileSync(token, await swarm.token("m", "manager"));
    // A worker finds the host-mode port of its task, and moves only with the flag.
    await operator.create("edge", "--constraint node.hostname==w --publish mode=host,published=9090,target=80 idle:1");
    cluster.run("w", DROP_TO_DOCKER0[chosenFirewallBackend()]);
    for (const line of ["check --this-host", `host --yes --token-file ${token}`]) {
      const refused = await operator.tsctl(`migrate ${line}`, "w");
      t.is(refused.exitCode, 1);
      t.regex(refused.all, /the move would open port 9090\/tcp/);
    }
    await move(`host --allow-open-ports --token-file ${token}`, "w");
    t.deepEqual(await operator.containers("m", "db"), db, "Docker's leader has not replaced the task for its hold");
    t.deepEqual(await holds(), ["db m false", "queue w false"]);
    await operator.docker(`service update --detach --constraint-rm node.id==${await swarm.nodeId("m")} db`);
    t.deepEqual(await holds(), ["db m true", "queue w false"]);
    t.log((await operator.tsctl("migrate status")).all);

    const queue = await operator.containers("w", "queue");
    await move("host", "m");
    t.deepEqual(await holds(), []);
    t.is((await operator.containers("m", "db")).length, 1);
    t.deepEqual(await operator.containers("w", "queue"), queue, "nor has tswarm's for its release");

    await operator.tsctl("service create --detach --name sleeper --replicas 0 -- sleep 9999");
    t.deepEqual((await operator.findings(" --back")).match(/^refusal [^:]+/gm), ["refusal service sleeper"]);
    await operator.tsctl("service rm sleeper");
    // The managers would not promote the host again.
    await operator.tsctl("ingress enable --detach --email a@example.com --acme-directory https://localhost/acme");
    t.regex(
      (await operator.tsctl("migrate back --yes")).all,
      /its HTTPS proxy is enabled[\s\S]*[Nn]othing was changed/,
    );
    await operator.tsctl("ingress disable --detach");
    await move("back", "m");
    t.deepEqual(await holds(), ["db m false", "queue w false"]);
    t.deepEqual(await operator.containers("w", "queue"), queue, "nor for a new hold");
  }),
);

test.serial("an only host is checked for its import, and a follower sees that another manager is lost", (t) =>
  withHosts(t, "mq", { hosts: ["m", "f", "x"] }, async (cluster, swarm) => {
    const operator = new Operator(cluster, swarm);
    await swarm.init("m", "--autolock");
    for (const host of ["m", "f"]) await cluster.startWaiting(host);
    await until("the only host can move", async () => (await operator.tsctl("migrate check")).exitCode === 0, SLOWLY);

    await operator.tsctl(`init --advertise-addr ${cluster.host("f").address}`, "f");
    const back = await operator.tsctl("migrate check --back", "f");
    t.is(back.exitCode, 1);
    t.regex(back.all, /no saved Docker state/);
    await operator.tsctl("leave --force", "f");

    for (const host of ["f", "x"]) await swarm.join(host, "m", await swarm.token("m", "manager"));
    await until("all can move", async () => (await operator.tsctl("migrate check", "f")).exitCode === 0, SLOWLY);
    await cluster.engines.powerOff("x");
    const isLost = async () => /Unreachable/.test(await operator.docker("node ls"));
    await until("the leader misses x", isLost, SLOWLY);
    const report = await operator.tsctl("migrate check", "f");
    t.is(report.exitCode, 1);
    t.regex(report.all, /host x\n +- this manager is not reachable/);
  }),
);
