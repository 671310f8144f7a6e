/** Observes and changes the certificates and keys of a cluster that has nodes of both kinds. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { checkChain } from "../../src/security/pki/chain.js";
import { parseCertificatePem } from "../../src/security/pki/parse-certificate.js";

/** Covers Docker's election, and the 20 s after which an agent of either kind describes its node again. */
const LIMIT_MS = 180_000;
const VISITOR = join(import.meta.dirname, "visit-manager.js");

/** Whose certificate it is on a host: dockerd has one, tswarmd one for its agent and one for its manager. */
export type Holder = "dockerd" | "agent" | "manager";

export class Identities {
  /** @param manager the host of a Docker manager, through which the cluster is observed */
  constructor(
    private readonly cluster: Cluster,
    private readonly swarm: DockerSwarm,
    private readonly manager: string,
  ) {}

  docker(...args: readonly string[]): Promise<string> {
    return this.swarm.docker(this.manager, args);
  }

  /** Waits for a condition; one that fails, as commands do while a manager starts or the leader changes, counts as false. */
  async until(what: string, condition: () => unknown): Promise<void> {
    await untilSeen(what, condition, Boolean, { ...this.cluster.polling, limitMs: LIMIT_MS, tolerates: () => true });
  }

  /** Waits until `docker node inspect` shows a text. */
  untilNode(host: string, format: string, text: string): Promise<void> {
    const shown = () => this.docker("node", "inspect", host, "--format", format);
    return this.until(`${format} of ${host} is ${text}`, async () => (await shown()) === text);
  }

  untilManager(host: string): Promise<void> {
    return this.untilNode(host, "{{.Status.State}} {{.ManagerStatus.Reachability}}", "ready reachable");
  }

  /** Waits until a certificate has a role, which it gets by a renewal. */
  untilRole(host: string, holder: Holder, role: "manager" | "worker"): Promise<void> {
    const unit = () => parseCertificatePem(this.file(host, holder, "swarm-node.crt")).subject.organizationalUnit;
    return this.until(`the ${holder} on ${host} has a ${role}'s certificate`, () => unit() === `swarm-${role}`);
  }

  /** Starts tswarmd on a host, and joins it to Docker's swarm. */
  async join(host: string, role: "manager" | "worker"): Promise<void> {
    await this.cluster.startWaiting(host);
    const joinToken = await this.swarm.token(this.manager, role);
    const remoteAddrs = [this.cluster.remoteAddress(this.manager)];
    await new NodeClient(this.cluster.nodeSocketOf(host)).join({ remoteAddrs, joinToken });
  }

  file(host: string, holder: Holder, name: string): string {
    const folder = {
      dockerd: () => join(dirname(this.cluster.engines.of(host).logFile), "data", "swarm"),
      agent: () => this.cluster.stateDir(host),
      manager: () => join(this.cluster.stateDir(host), "manager"),
    }[holder]();
    return readFileSync(join(folder, "certificates", name), "utf8");
  }

  async isRotating(): Promise<boolean> {
    return (await this.docker("info", "--format", "{{.Swarm.Cluster.RootRotationInProgress}}")) !== "false";
  }

  /** Whether the cluster's root has signed a certificate, and is the only one that its holder trusts. */
  async isOfRoot(host: string, holder: Holder): Promise<boolean> {
    const rootPem = await this.docker("swarm", "ca");
    const path = checkChain({ certificatePem: this.file(host, holder, "swarm-node.crt"), rootPem });
    return path.length === 2 && this.file(host, holder, "swarm-root-ca.crt").trim() === rootPem;
  }

  /**
   * Gets a manager's rights as `tsctl migrate` does, at the manager of a host, and gives them up again.
   * @param called the host whose Control API is called; Docker's followers do not forward those calls
   * @returns the host names that it has read
   */
  async visit(host: string, called = host): Promise<readonly string[]> {
    const addresses = [host, called].map((name) => this.cluster.host(name).address);
    const token = await this.swarm.token(this.manager, "manager");
    const rootPem = await this.docker("swarm", "ca");
    const command = [process.execPath, VISITOR, ...addresses, token, rootPem];
    return JSON.parse(this.cluster.run(host, command)) as readonly string[];
  }
}
