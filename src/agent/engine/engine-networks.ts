/**
 * Makes the engine's instances of macvlan and ipvlan networks while tasks use them. One that stayed would keep its parent interface and its addresses from
 * the next network, also from Docker's after `migrate back`.
 */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Log } from "../../log/log.js";
import { engineNetworkBody, lanInstanceName } from "../../model/network/lan-networks.js";
import { Semaphore } from "../concurrency.js";
import type { EngineClient } from "./engine-client.js";
import { isStatus } from "./engine-error.js";
import type { ContainerDetails, EngineNetwork } from "./engine-types.js";

/** Only the name says that a network is ours: the engine refuses labels on one that is made from a configuration. */
const OWN_NAME = /^tswarm-.+-[a-z0-9]{25}$/;

export function engineNetworkName({ id, spec }: Network): string {
  return lanInstanceName(spec?.annotations?.name ?? "", id);
}

/** Returns the addresses that the engine has given a container, by the ids of the cluster's networks. */
export function addressesOn(
  networks: readonly Network[],
  { NetworkSettings: settings }: ContainerDetails,
): Readonly<Record<string, readonly string[]>> {
  const entries = networks.map((network) => {
    const { IPAddress: four = "", GlobalIPv6Address: six = "" } =
      settings?.Networks?.[engineNetworkName(network)] ?? {};
    return [network.id, [four, six].filter((address) => address !== "")];
  });
  return Object.fromEntries(entries);
}

export class EngineNetworks {
  readonly #client: EngineClient;
  readonly #log: Log;
  /** A network has no endpoint until its container starts, and must not be removed in between. */
  readonly #turns = new Semaphore(1);

  constructor(client: EngineClient, log: Log) {
    this.#client = client;
    this.#log = log;
  }

  /**
   * Makes the networks that are missing, and starts a container that was created on the first one.
   * @param hasRun whether the container has run before. It then knows the first network by an id that may be gone.
   * @throws EngineError
   */
  async startOn(
    networks: readonly Network[],
    containerId: string,
    start: () => Promise<void>,
    hasRun = false,
  ): Promise<void> {
    try {
      await this.#turns.run(async () => {
        const present = await this.#removeUnused(networks.map(engineNetworkName));
        for (const [at, network] of networks.entries()) {
          const name = engineNetworkName(network);
          if (!present.includes(name)) await this.#post("/networks/create", engineNetworkBody(network.spec!, name));
          if (at > 0 || hasRun) await this.#post(`/networks/${name}/connect`, { Container: containerId });
        }
        await start();
      });
    } catch (error) {
      await this.removeUnused();
      throw error;
    }
  }

  /** Removes our networks on which no container runs. A failure is only logged, because the next start tries again. */
  async removeUnused(): Promise<void> {
    await this.#turns
      .run(() => this.#removeUnused([]))
      .catch(({ message }: Error) => this.#log(`containers: cannot remove unused networks: ${message}`, "warning"));
  }

  /** @returns the names of those to keep that exist */
  async #removeUnused(kept: readonly string[]): Promise<readonly string[]> {
    const all = await this.#client.json<readonly EngineNetwork[] | null>({ path: "/networks" });
    const own = (all ?? []).filter(({ Name, ConfigOnly }) => !ConfigOnly && OWN_NAME.test(Name));
    for (const { Id } of own.filter(({ Name }) => !kept.includes(Name))) {
      await this.#client.json({ method: "DELETE", path: `/networks/${Id}` }).catch((error: unknown) => {
        // The engine refuses to remove a network that has endpoints.
        if (!isStatus(error, 403, 404, 409)) throw error;
      });
    }
    return own.map(({ Name }) => Name).filter((name) => kept.includes(name));
  }

  async #post(path: string, body: object): Promise<void> {
    await this.#client.json({ method: "POST", path, body });
  }
}
