/** Docker's own Swarm on the engines of a cluster's hosts, at ports that tswarm does not use. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { EngineClient } from "../../src/agent/engine/engine-client.js";

/** The port on which Docker's managers listen for nodes. */
export const PORT = 2399;
const DATA_PORT = 4790;
/** The flags of a tswarmd beside it: Docker's gossip port cannot be changed. */
export const BESIDE_PEER = ["--no-gossip"];

export class SwarmPeer {
  readonly #engines: readonly EngineClient[];

  private constructor(engines: readonly EngineClient[]) {
    this.#engines = engines;
  }

  /** Creates a swarm on the first host and joins the others. @param role the role of the joining hosts @param hosts defaults to all hosts */
  static async begin(
    cluster: Cluster,
    role: "Manager" | "Worker" = "Worker",
    hosts = cluster.hosts,
  ): Promise<SwarmPeer> {
    const engines = hosts.map(({ name }) => new EngineClient(cluster.engines.of(name).socket));
    const addresses = hosts.map(({ address }) => `${address}:${PORT}`);
    const [first, ...others] = engines;
    const place = (at: number) => ({ ListenAddr: `0.0.0.0:${PORT}`, AdvertiseAddr: addresses[at] });
    await first!.json({
      method: "POST",
      path: "/swarm/init",
      body: { ...place(0), DataPathPort: DATA_PORT, Spec: {} },
    });
    type Swarm = { readonly JoinTokens: Readonly<Record<typeof role, string>> };
    const { JoinTokens: tokens } = await first!.json<Swarm>({ path: "/swarm" });
    for (const [at, engine] of others.entries()) {
      const body = { ...place(at + 1), RemoteAddrs: [addresses[0]], JoinToken: tokens[role] };
      await engine.json({ method: "POST", path: "/swarm/join", body });
    }
    return new SwarmPeer(engines);
  }

  async end(): Promise<void> {
    for (const engine of [...this.#engines].reverse()) {
      await engine.json({ method: "POST", path: "/swarm/leave", query: { force: "1" } });
      engine.close();
    }
  }
}
