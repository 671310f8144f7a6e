/** Kills `tsctl migrate` at each of its steps. The host that moves is the only manager of two hosts and has the volume, so it goes through all steps. */
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { describeStep, type MigrationStep, stepsOf } from "../../src/migrate/move/steps.js";
import type { Side } from "../../src/migrate/survey.js";
import { MovingHosts } from "./moving-hosts.js";
import { withHosts } from "./with-hosts.js";

const COMMANDS = { tswarm: "host", docker: "back" } as const;
const outline = (goal: Side) => ({ goal, isOnlyHost: false, wasManager: true, standIn: { name: "w" } });
const STEPS = stepsOf(outline("tswarm"));

class Trial {
  #nodes: readonly string[] = [];
  readonly hosts: MovingHosts;

  constructor(
    private readonly t: ExecutionContext,
    private readonly cluster: Cluster,
    private readonly swarm: DockerSwarm,
  ) {
    this.hosts = new MovingHosts(cluster, swarm);
  }

  async begin(): Promise<void> {
    await this.swarm.form(["m"], ["w"], "--autolock");
    await this.hosts.prepare();
    await this.hosts.createService("m", "client", "--mode", "global", "--mount", "type=tmpfs,target=/data");
    this.#nodes = await this.hosts.nodes("m");
  }

  async killAt(step: MigrationStep, goal: Side): Promise<void> {
    const signalAt = `${describeStep(step, outline(goal))} ...`;
    const { output } = await this.hosts.migrate("m", [COMMANDS[goal], "--yes"], { signalAt });
    this.t.log(`killed at ${step}, on the way to ${goal}`);
    if (!output.includes(signalAt)) this.t.log(`an earlier command had completed this step:\n${output}`);
  }

  async finish(goal: Side): Promise<void> {
    const { status, output } = await this.hosts.migrate("m", [COMMANDS[goal], "--yes"]);
    this.t.log(output);
    if (status !== 0) throw new Error(`migrate ${COMMANDS[goal]} failed`);
    await this.expectWorking(goal);
  }

  /** The nodes are as they were, the managers take a write, and the worker reads the only volume through the overlay. */
  async expectWorking(side: Side): Promise<void> {
    const { t, hosts, swarm, cluster } = this;
    t.is((await swarm.nodeId("m")) === "" ? "tswarm" : "docker", side);
    const nodes = () => hosts.nodes("m").catch((error: Error) => [error.message]);
    await cluster
      .until("the nodes are as before", async () => String(await nodes()) === String(this.#nodes))
      .catch(async (error: unknown) => {
        t.log("before:", this.#nodes, "now:", await nodes());
        throw error;
      });
    t.is(await hosts.docker("m", "info", "--format", "{{.Swarm.Cluster.Spec.Raft.SnapshotInterval}}"), "10000");
    await hosts.docker("m", "node", "update", "--label-add", `side=${side}`, "w");
    await cluster.until("the worker reaches the database", () =>
      hosts.exec("w", "client", "timeout 3 wget -qO- http://db/starts").then(
        (text) => text.startsWith("started"),
        () => false,
      ),
    );
    t.is(await swarm.docker("w", ["volume", "ls", "--quiet"]), "");
  }
}

const trial = (t: ExecutionContext, tag: string, work: (trial: Trial) => Promise<void>) =>
  withHosts(t, tag, { hosts: ["m", "w"] }, async (cluster, swarm) => {
    const begun = new Trial(t, cluster, swarm);
    await begun.begin();
    await work(begun);
  });

test.serial("a move that is killed at each step in turn continues, there and back", (t) =>
  trial(t, "ka", async (one) => {
    for (const goal of ["tswarm", "docker"] as const) {
      for (const step of STEPS) await one.killAt(step, goal);
      await one.finish(goal);
    }
  }),
);

test.serial("a move to tswarm that is killed at any step is reversed", (t) =>
  trial(t, "kb", async (one) => {
    for (const step of STEPS) {
      await one.killAt(step, "tswarm");
      await one.finish("docker");
    }
  }),
);

test.serial("a return to Docker that is killed at any step is reversed", (t) =>
  trial(t, "kc", async (one) => {
    await one.finish("tswarm");
    for (const step of STEPS) {
      await one.killAt(step, "docker");
      await one.finish("tswarm");
    }
  }),
);

test.serial("a move asks first, outlasts a lost connection, and needs the manager's token on a worker", (t) =>
  trial(t, "kd", async (one) => {
    const { hosts } = one;
    const refused = async (host: string, args: readonly string[], expected: RegExp, input = "") => {
      const { status, output } = await hosts.migrate(host, args, { input });
      t.not(status, 0);
      t.regex(output, expected);
    };
    await refused(
      "m",
      ["host"],
      /m will move from Docker to tswarm[\s\S]*nothing was changed, because there is no terminal[\s\S]*[Aa]dd --yes/,
    );
    await refused("w", ["host", "--yes"], /a worker needs the manager join token/);
    await refused(
      "w",
      ["host", "--token-file", hosts.tokenFile],
      /nothing was changed, because there is no terminal[\s\S]*[Aa]dd --yes/,
    );
    await one.expectWorking("docker");
    const workerToken = await hosts.docker("m", "swarm", "join-token", "--quiet", "worker");
    await refused("w", ["host", "--yes", "--token-file", "-"], /this is the worker join token/, workerToken);
    const hangUp = { signalAt: "Drain this node ...", signal: "SIGHUP" } as const;
    t.like(await hosts.migrate("w", ["host", "--yes", "--token-file", hosts.tokenFile], hangUp), { status: 0 });
    t.like(await hosts.migrate("w", ["host"]), { status: 0, output: "This host already runs tswarm.\n" });
    await one.expectWorking("docker");
    const interrupt = { signalAt: "Demote this node ...", signal: "SIGINT" } as const;
    const { status, output } = await hosts.migrate("m", ["host", "--yes"], interrupt);
    t.is(status, 130);
    t.regex(output, /To continue the move: +tsctl migrate host\s+To reverse the move: +tsctl migrate back/);
    await one.finish("tswarm");
  }),
);
