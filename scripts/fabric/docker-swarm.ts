/** Docker's own Swarm mode on the engines of a fabric's hosts, driven by the `docker` command as an operator does. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Cluster } from "./cluster.js";

const PORT = 2377;
const COMMAND_LIMIT_MS = 300_000;

export class DockerSwarm {
  /** @param cluster hosts with engines; those of `clients` get theirs from {@link init} or {@link join} */
  constructor(private readonly cluster: Cluster) {}

  /** Runs `docker` on a host, against the engine's own socket. @returns the trimmed output @throws Error with what the command printed */
  async docker(host: string, args: readonly string[], input = ""): Promise<string> {
    const env = this.cluster.engines.clientEnvironment(host);
    const command = promisify(execFile)("docker", args, { env, timeout: COMMAND_LIMIT_MS });
    // A command that reads nothing may have ended already.
    command.child.stdin!.on("error", () => undefined).end(input);
    return (await command).stdout.trim();
  }

  /** Creates a swarm. @returns what the command printed, which includes the key of `--autolock` */
  async init(host: string, ...flags: readonly string[]): Promise<string> {
    const { address } = await this.#withEngine(host);
    return this.docker(host, ["swarm", "init", "--advertise-addr", address, ...flags]);
  }

  /** Joins a host's engine to the cluster of a manager, which may be Docker's or tswarm's. */
  async join(host: string, manager: string, token: string): Promise<void> {
    const { address } = await this.#withEngine(host);
    const remote = `${this.cluster.host(manager).address}:${PORT}`;
    await this.docker(host, ["swarm", "join", "--advertise-addr", address, "--token", token, remote]);
  }

  /** Returns a join token from one of Docker's managers. */
  token(manager: string, role: "manager" | "worker"): Promise<string> {
    return this.docker(manager, ["swarm", "join-token", "--quiet", role]);
  }

  /** Creates a swarm on the first of the managers, and joins the other hosts to it. @param flags those of `docker swarm init` */
  async form(managers: readonly string[], workers: readonly string[] = [], ...flags: readonly string[]): Promise<void> {
    const [first, ...others] = managers;
    await this.cluster.engines.start([...managers, ...workers].map((name) => this.cluster.host(name)));
    await this.init(first!, ...flags);
    for (const host of others) await this.join(host, first!, await this.token(first!, "manager"));
    for (const host of workers) await this.join(host, first!, await this.token(first!, "worker"));
  }

  /** Returns the node id of a host's engine; "" when it is in no swarm. */
  nodeId(host: string): Promise<string> {
    return this.docker(host, ["info", "--format", "{{.Swarm.NodeID}}"]);
  }

  async #withEngine(name: string): Promise<{ readonly address: string }> {
    const host = this.cluster.host(name);
    await this.cluster.engines.start([host]);
    return host;
  }
}
