/** The objects that a swarm of some age has, created by Docker's own manager, and what must stay the same of them under any leader. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { MixedManagers } from "./mixed-managers.js";

export const IMAGE = "busybox:local";
/** The program of the image, which says when it starts and stops. */
const SERVE = "#!/bin/sh\ntrap 'echo stopped; exit' TERM\necho started\nsleep 86400 &\nwait\n";

const STACK = `
version: "3.8"
services:
  web:
    image: ${IMAGE}
    hostname: "web-{{.Node.Hostname}}"
    environment: { B: "2", A: "1" }
    extra_hosts: ["old:192.0.2.1"]
    ports: ["8080:80", "81"]
    networks: { back: { aliases: [front] } }
    secrets: [password]
    configs: [{ source: banner, target: /banner }]
    volumes: [{ type: tmpfs, target: /cache }]
    healthcheck: { test: [CMD, "true"], interval: 2s }
    logging: { driver: json-file, options: { max-size: 1m } }
    deploy:
      replicas: 2
      update_config: { order: start-first }
      restart_policy: { max_attempts: 3 }
      placement: { preferences: [{ spread: node.labels.zone }] }
      resources: { reservations: { memory: 8M } }
  db:
    image: ${IMAGE}
    networks: [back]
    volumes: ["data:/data"]
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [engine.labels.disk == d] }
  proxy:
    image: ${IMAGE}
    networks: [back]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
    deploy:
      placement: { constraints: [engine.labels.disk == t] }
networks: { back: { attachable: true } }
volumes: { data: {} }
secrets: { password: { external: true } }
configs: { banner: { file: ./banner, template_driver: golang } }
`;

/** How many tasks of each service run, or have completed. */
export const COUNTS = {
  shop_web: 2,
  shop_db: 1,
  shop_proxy: 1,
  monitor: 2,
  bridged: 1,
  legacy: 1,
  once: 1,
  batch: 2,
  everywhere: 2,
};

/** The host "d" is Docker's, and "t" is tswarm's. Each engine has the label `disk` with its host's name. */
export class DockerObjects extends MixedManagers {
  readonly stackFile: string;
  readonly #cluster: Cluster;
  readonly #swarm: DockerSwarm;

  constructor(cluster: Cluster, swarm: DockerSwarm) {
    super(cluster, swarm);
    this.#cluster = cluster;
    this.#swarm = swarm;
    this.stackFile = join(cluster.directory, "stack.yml");
  }

  /** Gives the engines their labels and the image. */
  async prepare(): Promise<void> {
    const { engines } = this.#cluster;
    for (const host of ["d", "t"]) {
      const engine = engines.of(host);
      writeFileSync(engine.configFile, JSON.stringify({ labels: [`disk=${host}`] }));
      await engine.restart();
    }
    await engines.load(makeImage({ tags: [IMAGE], files: { "/serve": SERVE }, config: { Cmd: ["/serve"] } }));
  }

  async create(): Promise<void> {
    writeFileSync(this.stackFile, STACK);
    writeFileSync(join(this.#cluster.directory, "banner"), "service={{.Service.Name}}\n");
    await this.#swarm.docker("d", ["secret", "create", "password", "-"], "correct horse");
    await this.docker(`stack deploy --resolve-image never -c ${this.stackFile} shop`);
    await this.docker("network create --config-only --subnet 172.29.0.0/24 settings");
    await this.docker("network create --driver bridge --scope swarm --config-from settings wired");
    for (const flags of [
      `--name monitor --mode global --network host ${IMAGE}`,
      `--name bridged --network bridge --constraint node.hostname==t ${IMAGE}`,
      `--name legacy --network wired --constraint node.hostname==d ${IMAGE}`,
      `--name once --restart-condition none ${IMAGE} true`,
      `--name batch --mode replicated-job --replicas 2 ${IMAGE} true`,
      `--name everywhere --mode global-job ${IMAGE} true`,
    ]) {
      await this.docker(`service create --detach --no-resolve-image ${flags}`);
    }
    for (const [service, count] of Object.entries(COUNTS)) await this.untilUp(service, count);
    await this.docker(`run --detach --name alone --network shop_back ${IMAGE}`);
  }

  /** Runs `docker` on Docker's host. @param line arguments without spaces in them */
  docker(line: string): Promise<string> {
    return this.run("d", ...line.split(" "));
  }

  /** Runs `docker` through tswarm's socket. */
  throughSocket(line: string): Promise<string> {
    const { docker: socket } = localSockets(this.#cluster.socketOf("t"));
    return this.#swarm.docker("t", ["--host", `unix://${socket}`, ...line.split(" ")]);
  }

  tsctl(line: string): Promise<string> {
    return this.run("t", ...line.split(" "));
  }

  /** Runs a shell command in the container of a service's task on a host. */
  async inTask(host: string, service: string, command: string): Promise<string> {
    const filter = `label=com.docker.swarm.service.name=${service}`;
    const [id] = (await this.#swarm.docker(host, ["ps", "--quiet", "--filter", filter])).split("\n");
    return this.#swarm.docker(host, ["exec", id!, "sh", "-c", command]);
  }

  /** Waits until so many tasks of a service run or have completed. @param manager the host that is asked */
  untilUp(service: string, count: number, manager = "d"): Promise<void> {
    const list = ["service", "ps", service, "--format", "{{.CurrentState}} {{.Error}}"];
    return this.until(manager, list, (states) => (states.match(/^(Running|Complete)/gm) ?? []).length === count);
  }

  /** Waits until the leader has looked at all that was written before, which it has when it has run a new service to its end. */
  async untilReconciled(): Promise<void> {
    const name = `marker${Date.now()}`;
    await this.docker(
      `service create --detach --no-resolve-image --name ${name} --restart-condition none ${IMAGE} true`,
    );
    await this.untilUp(name, 1);
    await this.docker(`service rm ${name}`);
  }

  /** Lists the tasks with their nodes and addresses, the services' ports, virtual IPs and updates, and the networks' subnets and VXLAN ids. */
  async allocations(): Promise<readonly string[]> {
    const services = Object.keys(COUNTS);
    const ask = (...args: readonly string[]) => this.run("d", ...args);
    const taskIds = (await ask("service", "ps", "--quiet", ...services)).split("\n");
    const task = "{{.ID}} {{.NodeID}} {{.DesiredState}} {{range .NetworksAttachments}}{{.Addresses}}{{end}}";
    const virtualIps = "{{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}";
    // Each of Docker's leaders may put the ports in another order.
    const ports = "{{range .Endpoint.Ports}}{{println .TargetPort .PublishedPort}}{{end}}";
    const service = `${ports}{{.Spec.Name}} ${virtualIps} {{json .UpdateStatus}}`;
    const network = "{{.Name}} {{json .IPAM.Config}} {{json .Options}}";
    const lists = await Promise.all([
      ask("inspect", "--type", "task", "--format", task, ...taskIds),
      ask("service", "inspect", "--format", service, ...services),
      ask("network", "inspect", "--format", network, "ingress", "shop_back", "wired"),
      ask("inspect", "--format", "{{.State.StartedAt}} {{.NetworkSettings.Networks.shop_back.IPAddress}}", "alone"),
    ]);
    return lists.flatMap((list) => list.split("\n").sort());
  }
}
