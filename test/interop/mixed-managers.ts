/** Steps and observations that the tests of managers of both kinds share. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { until, untilSeen } from "../../scripts/fabric/poll.js";

/** The hosts whose names begin with "d" are Docker's, and the others tswarm's. */
export class MixedManagers {
  constructor(
    private readonly cluster: Cluster,
    private readonly swarm: DockerSwarm,
  ) {}

  /** Starts tswarmd on a host, as a worker of Docker's manager. */
  async joinDocker(host: string, manager: string): Promise<void> {
    const { cluster, swarm } = this;
    await cluster.startWaiting(host);
    const joinToken = await swarm.token(manager, "worker");
    await new NodeClient(cluster.nodeSocketOf(host)).join({ remoteAddrs: [cluster.remoteAddress(manager)], joinToken });
  }

  /** Runs a command with `docker` or `tsctl`, by the kind of the host. @returns the trimmed output @throws Error with what the command printed */
  async run(host: string, ...args: readonly string[]): Promise<string> {
    if (host.startsWith("d")) return this.swarm.docker(host, args);
    const { status, stdout, stderr } = await this.cluster.outcomeMeanwhile(args, host);
    if (status !== 0) throw new Error(`tsctl ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  }

  /** Repeats a command that can safely be repeated until it succeeds, and its output is accepted. Any call may meet a change of the leader. */
  async until(host: string, args: readonly string[], accepts: (output: string) => boolean = () => true): Promise<void> {
    const options = { ...this.cluster.polling, tolerates: () => true };
    await untilSeen(`${args.join(" ")} on ${host}`, () => this.run(host, ...args), accepts, options);
  }

  /** Waits until `node ls` on each of the hosts shows all nodes as ready, with these manager statuses. */
  async untilStatuses(hosts: readonly string[], statuses: Readonly<Record<string, string>>): Promise<void> {
    const wanted = Object.entries(statuses).map(([name, status]) => `${name}:Ready:${status}`);
    const list = ["node", "ls", "--format", "{{.Hostname}}:{{.Status}}:{{.ManagerStatus}}"];
    for (const host of hosts) {
      await this.until(host, list, (output) => output.split("\n").sort().join() === wanted.sort().join());
    }
  }

  /** Rotates the network keys as soon as that is allowed, which is a minute after the last time. */
  async rotateKeys(host: string): Promise<void> {
    const isRotated = async () => {
      const { status, stderr } = await this.cluster.outcomeMeanwhile(["cluster", "rotate-network-keys"], host);
      if (status !== 0 && !stderr.includes("each new key before the next")) throw new Error(stderr);
      return status === 0;
    };
    await until("the keys are rotated", isRotated, { limitMs: 180_000, intervalMs: 3000 });
  }

  /** Waits until dockerd has stopped its manager, which it must have before it can be promoted again. */
  untilDockerWorker(host: string): Promise<void> {
    const info = ["info", "--format", "{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}"];
    return this.until(host, info, (output) => output === "active false");
  }
}
