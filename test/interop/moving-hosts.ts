/** Runs `tsctl migrate` on the hosts of a small swarm, and reads the cluster through whichever kind of manager a host has. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";

const TSCTL = join(BUILD, "src/cli/main.js");
export const IMAGE = "keeper:1";
/** It adds a line to a file in its volume at each start, and ends at once when it is asked to. */
const KEEPER = "#!/bin/sh\ntrap 'exit 0' TERM\necho started >>/data/starts\nhttpd -f -h /data & wait\n";

export interface Run {
  /** The exit status; null for a command that was killed. */
  readonly status: number | null;
  /** What it printed, on both streams. */
  readonly output: string;
}

export interface RunOptions {
  /** Sends the signal when the command has printed this text. */
  readonly signalAt?: string;
  readonly signal?: NodeJS.Signals;
  readonly input?: string;
}

export class MovingHosts {
  constructor(
    private readonly cluster: Cluster,
    private readonly swarm: DockerSwarm,
  ) {}

  /** Starts tswarmd on each host, and the service `db` with the volume `data` and no constraint, on the first host. */
  async prepare(): Promise<void> {
    const { cluster, swarm } = this;
    const [first, ...others] = cluster.hosts.map(({ name }) => name);
    await cluster.engines.load(
      makeImage({ tags: [IMAGE], files: { "/bin/keeper": KEEPER }, config: { Cmd: ["keeper"] } }),
    );
    await Promise.all(cluster.hosts.map(({ name }) => cluster.startWaiting(name)));
    const docker = (...args: string[]) => swarm.docker(first!, args);
    await docker("network", "create", "--driver", "overlay", "back");
    for (const name of others) await docker("node", "update", "--availability", "pause", name);
    await this.createService(first!, "db", "--mount", "source=data,target=/data");
    for (const name of others) await docker("node", "update", "--availability", "active", name);
    writeFileSync(this.tokenFile, await swarm.token(first!, "manager"));
  }

  /** Creates a service on the network `back`, and waits until its tasks run. */
  async createService(manager: string, name: string, ...flags: readonly string[]): Promise<void> {
    const usual = ["--detach", "--no-resolve-image", "--network", "back", "--endpoint-mode", "dnsrr"];
    await this.swarm.docker(manager, ["service", "create", "--name", name, ...usual, ...flags, IMAGE]);
    await this.cluster.until(`${name} runs`, async () => {
      const format = ["--format", "{{.Replicas}}"];
      return /^([1-9]\d*)\/\1$/.test(
        await this.swarm.docker(manager, ["service", "ls", "-f", `name=${name}`, ...format]),
      );
    });
  }

  /** The file with the manager join token. */
  get tokenFile(): string {
    return join(this.cluster.directory, "manager.token");
  }

  async migrate(
    host: string,
    args: readonly string[],
    { signalAt, signal = "SIGKILL", input = "" }: RunOptions = {},
  ): Promise<Run> {
    const { cluster } = this;
    const tsctl = [process.execPath, TSCTL, "-s", cluster.socketOf(host), "migrate", ...args];
    const [program, ...rest] = cluster.engines.command(cluster.host(host), tsctl);
    const child = spawn(program!, rest, { env: cluster.engines.clientEnvironment(host) });
    child.stdin.on("error", () => undefined).end(input);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text: Buffer) => {
        output += text.toString();
        if (signalAt === undefined || child.killed || !output.includes(signalAt)) return;
        child.kill(signal);
        // A lost connection takes the reader of the output with it.
        if (signal === "SIGHUP") for (const each of [child.stdout, child.stderr]) each.destroy();
      });
    }
    const [status] = (await once(child, "close")) as [number | null];
    return { status, output };
  }

  /** Runs `docker` against the host's manager: the engine's while that is in a swarm, and tswarm's otherwise. */
  async docker(host: string, ...args: readonly string[]): Promise<string> {
    const isDockers = (await this.swarm.nodeId(host)) !== "";
    const socket = isDockers ? [] : ["--host", `unix://${localSockets(this.cluster.socketOf(host)).docker}`];
    return this.swarm.docker(host, [...socket, ...args]);
  }

  /** Returns "ID HOSTNAME STATE AVAILABILITY ROLE" for each node, sorted. */
  async nodes(manager: string): Promise<readonly string[]> {
    const ids = (await this.docker(manager, "node", "ls", "--quiet")).split("\n");
    const format = "{{.ID}} {{.Description.Hostname}} {{.Status.State}} {{.Spec.Availability}} {{.Spec.Role}}";
    return (await this.docker(manager, "node", "inspect", "--format", format, ...ids)).split("\n").sort();
  }

  /** Runs a shell command in a container of a service on a host. */
  async exec(host: string, service: string, command: string): Promise<string> {
    const filter = `label=com.docker.swarm.service.name=${service}`;
    const [id = "none"] = (await this.swarm.docker(host, ["ps", "--quiet", "--filter", filter])).split("\n");
    return this.swarm.docker(host, ["exec", id, "sh", "-c", command]);
  }
}
