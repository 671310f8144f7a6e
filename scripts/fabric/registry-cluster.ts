/** A cluster whose hosts have Docker Engines, and a registry on a further host that they all reach. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { Cluster } from "./cluster.js";
import type { ClusterOptions } from "./cluster-options.js";
import { REGISTRY_USER, Registry, type RegistryOptions, type RegistryPassword } from "./registry.js";

export interface RegistryClusterOptions extends Omit<ClusterOptions, "subnet"> {
  readonly registry?: RegistryOptions;
}

const SUBNET = "192.168.99";

export class RegistryCluster {
  private constructor(
    readonly cluster: Cluster,
    readonly registry: Registry,
  ) {}

  /** The engines trust the registry through `insecure-registries`, or through certs.d if it uses TLS. On failure everything is removed. */
  static async start(options: RegistryClusterOptions): Promise<RegistryCluster> {
    const insecure = options.registry?.tls ? {} : { "insecure-registries": [`${SUBNET}.0/24`] };
    const cluster = await Cluster.start({
      timeoutMs: 120_000,
      ...options,
      subnet: SUBNET,
      clients: [...(options.clients ?? []), "registry"],
      engines: { ...insecure, ...options.engines },
    });
    try {
      const registry = await Registry.start(
        cluster.host("registry"),
        join(cluster.directory, "registry"),
        options.registry,
      );
      for (const host of registry.certificate ? options.hosts : []) {
        const folder = join(dirname(cluster.engines.of(host).configFile), "certs.d", registry.address);
        mkdirSync(folder, { recursive: true });
        writeFileSync(join(folder, "ca.crt"), registry.certificate!);
      }
      return new RegistryCluster(cluster, registry);
    } catch (error) {
      await cluster.remove();
      throw error;
    }
  }

  /** Returns the environment in which `docker` talks to tswarm's socket on a host. */
  dockerEnvironment(host: string = this.cluster.managers[0]!): NodeJS.ProcessEnv {
    const { directory } = this.cluster;
    const socket = localSockets(this.cluster.socketOf(host)).docker;
    return { PATH: process.env.PATH, HOME: directory, DOCKER_CONFIG: directory, DOCKER_HOST: `unix://${socket}` };
  }

  /** Stores a password for tsctl and docker, as `docker login` does. */
  logIn(password: RegistryPassword): void {
    const auths = { [this.registry.address]: { auth: btoa(`${REGISTRY_USER}:${password}`) } };
    writeFileSync(join(this.cluster.directory, "config.json"), JSON.stringify({ auths }));
  }

  async remove(): Promise<void> {
    await this.registry.remove();
    await this.cluster.remove();
  }
}
