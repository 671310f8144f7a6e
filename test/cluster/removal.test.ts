/** Removes services, networks and stacks with the real docker client, while their tasks ignore the stop signal. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { running, withCluster } from "./with-cluster.js";

const IMAGE = "removal:1";
const ECHO = "nc -ll -p 80 -e cat";
const PATIENCE_MS = 30_000;

/** As process 1, the echo server ignores SIGTERM. So its task lasts until the test ends it. */
function server(host: string, more: object): object {
  const deploy = { placement: { constraints: [`node.hostname == ${host}`] } };
  return { image: IMAGE, command: ECHO, stop_grace_period: "20m", deploy, ...more };
}

const STACK = {
  version: "3.8",
  services: {
    web: server("host2", { ports: ["8080:80"] }),
    db: server("host1", { volumes: ["data:/data"] }),
    gateway: server("host2", { networks: ["fixed"] }),
  },
  networks: { fixed: { ipam: { config: [{ subnet: "10.77.0.0/24" }] } } },
  volumes: { data: {} },
};
const SERVICES = Object.keys(STACK.services).map((name) => `shop_${name}`);

/** A way to the service shop_web. */
interface Path {
  readonly namespace: string;
  readonly address: string;
  readonly port: number;
}

class Connection {
  readonly #socket: ReturnType<typeof connectTcp>;

  constructor({ namespace: name, ...to }: Path) {
    using namespace = openNamespace(name);
    this.#socket = connectTcp(namespace, to).on("error", () => {});
    this.#socket.resume();
  }

  get hasEnded(): boolean {
    return this.#socket.destroyed || this.#socket.readableEnded;
  }

  /** @returns "echo", or the code of the error */
  async ask(): Promise<string> {
    const answer = once(this.#socket, "data", { signal: AbortSignal.timeout(PATIENCE_MS) });
    this.#socket.write("echo");
    return answer.then(String, ({ code }: NodeJS.ErrnoException) => String(code));
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

class Shop {
  readonly user: DockerCliUser;
  readonly file: string;

  constructor(
    readonly t: ExecutionContext,
    readonly cluster: Cluster,
  ) {
    const { directory } = cluster;
    const address = `unix://${localSockets(cluster.socketOf("host1")).docker}`;
    const env = { PATH: process.env.PATH, HOME: directory, DOCKER_CONFIG: directory, DOCKER_HOST: address };
    this.user = new DockerCliUser(t, env);
    this.file = join(directory, "shop.json");
    writeFileSync(this.file, JSON.stringify(STACK));
  }

  async deploy(): Promise<void> {
    await this.user.docker(`stack deploy --resolve-image never -c ${this.file} shop`);
  }

  /** @returns the id of each service's task */
  async untilRunning(services: readonly string[] = SERVICES): Promise<readonly string[]> {
    const { cluster } = this;
    for (const name of services) await cluster.until(`${name} runs`, () => running(cluster, name).length === 1);
    return services.map((name) => running(cluster, name)[0]!.id);
  }

  async untilWaiting(service: string, reason: RegExp): Promise<void> {
    await this.user.until(`service ps --no-trunc --format {{.Error}} ${service}`, reason);
    this.t.deepEqual(running(this.cluster, service), []);
  }

  /** Waits until a new connection gets this answer on each path. */
  async untilAnswer(paths: readonly Path[], wanted: string): Promise<void> {
    for (const path of paths) {
      await this.cluster.until(`${path.address}:${path.port} answers with ${wanted}`, async () => {
        using connection = new Connection(path);
        return (await connection.ask()) === wanted;
      });
    }
  }

  /** Opens a connection on each path. */
  async connect(paths: readonly Path[]): Promise<readonly Connection[]> {
    await this.untilAnswer(paths, "echo");
    const connections = paths.map((path) => new Connection(path));
    for (const connection of connections) this.t.teardown(() => connection[Symbol.dispose]());
    await this.expectOpen(connections, "at first");
    return connections;
  }

  async expectOpen(connections: readonly Connection[], when: string): Promise<void> {
    const answers = await Promise.all(connections.map((one) => one.ask()));
    this.t.deepEqual(answers, Array(connections.length).fill("echo"), when);
  }

  /** The ways through a node without the task, and through the task's own. */
  published(port: number): readonly Path[] {
    const { namespace } = this.cluster.host("client");
    return this.cluster.hosts.map(({ address }) => ({ namespace, address, port }));
  }
}

function endTasks(taskIds: readonly string[]): void {
  for (const id of taskIds) process.kill(taskProcess(id), "SIGKILL");
}

test("what is removed goes at once, and its tasks keep what they use until they end", async (t) => {
  await withCluster(t, "rm", { hosts: ["host1", "host2"], clients: ["client"], engines: {} }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const shop = new Shop(t, cluster);
    await shop.user.until("info --format {{.Swarm.LocalNodeState}}", /^active$/m);
    await shop.deploy();
    await removeService(shop);
    await removePort(shop);
    await removeStackWhileCutOff(shop);
    await removeStackAndIngress(shop);
  });
});

async function removeService(shop: Shop): Promise<void> {
  const { cluster, user } = shop;
  const [web, db] = await shop.untilRunning();
  const addresses = await user.docker("service inspect shop_web --format", {
    rest: ["{{range .Endpoint.VirtualIPs}}{{.NetworkID}}={{.Addr}} {{end}}"],
  });
  const networkId = await user.docker("network inspect --format {{.ID}} shop_default");
  const address = new RegExp(`${networkId}=([\\d.]+)`).exec(addresses)![1]!;
  const paths = [...shop.published(8080), { namespace: sandboxOfTask(db!), address, port: 80 }];
  const open = await shop.connect(paths);

  await user.docker("service rm shop_web");
  await shop.untilAnswer(paths, "ECONNREFUSED");
  await shop.expectOpen(open, "after the removal");

  await shop.deploy();
  await shop.untilAnswer(paths, "echo");
  await shop.expectOpen(open, "after a new service has taken the port and the virtual IP");

  const later = await shop.connect(paths);
  endTasks([web!]);
  await cluster.until("the old connections end with their task", () => open.every(({ hasEnded }) => hasEnded));
  await shop.expectOpen(later, "the new service is not disturbed");
}

async function removePort(shop: Shop): Promise<void> {
  const old = await shop.untilRunning(["shop_web"]);
  const open = await shop.connect(shop.published(8080));
  await shop.user.docker("service update --detach --publish-rm 80 --publish-add 8081:81 shop_web");
  await shop.untilAnswer(shop.published(8080), "ECONNREFUSED");
  await shop.expectOpen(open, "after the port was removed");
  endTasks(old);
  await shop.cluster.until("the connections end with their task", () => open.every(({ hasEnded }) => hasEnded));
  await shop.cluster.until("the task is replaced", () =>
    running(shop.cluster, "shop_web").some(({ id }) => id !== old[0]),
  );
}

async function removeStackWhileCutOff(shop: Shop): Promise<void> {
  const { t, cluster, user } = shop;
  const old = await shop.untilRunning();
  const subnetOf = (name: string) => user.docker(`network inspect ${name} --format`, { rest: ["{{.IPAM.Config}}"] });
  const subnet = await subnetOf("shop_default");
  cluster.cut("host2");
  await user.docker("stack rm shop");
  t.is(await user.docker("network ls --filter name=shop -q"), "");

  await cluster.stopDaemon("host1");
  await cluster.startDaemon("host1");
  await user.until("network ls --format {{.Name}}", /^ingress$/m);
  await shop.deploy();
  await shop.untilWaiting("shop_gateway", /the removed network shop_fixed keeps the subnet until .* on node host2/);
  await shop.untilWaiting("shop_db", /volume shop_data is still in use on node host1/);
  t.not(await subnetOf("shop_default"), subnet);

  cluster.heal("host2");
  endTasks(old);
  await shop.untilRunning();
  await shop.untilAnswer(shop.published(8080), "echo");
}

async function removeStackAndIngress(shop: Shop): Promise<void> {
  const { t, cluster, user } = shop;
  const old = await shop.untilRunning();
  cluster.control(["stack", "rm", "--detach", "shop"]);
  cluster.control(["network", "rm", "ingress"]);
  cluster.control(["network", "create", "--ingress", "ingress"]);
  const flags = "--detach --no-resolve-image --stop-signal KILL --publish 8090:80 --constraint node.hostname==host2";
  await user.docker(`service create --name echo ${flags} ${IMAGE} ${ECHO}`);
  await shop.untilAnswer(shop.published(8090), "echo");

  const deployment = cluster.outcomeMeanwhile(["stack", "deploy", "--resolve-image", "never", "-c", shop.file, "shop"]);
  await user.until("network ls --format {{.Name}}", /^shop_fixed$/m);
  endTasks(old);
  const { status, stderr } = await deployment;
  t.is(status, 0, stderr);
  await shop.untilAnswer(shop.published(8080), "echo");
  const last = await shop.untilRunning();
  cluster.control(["stack", "rm", "--detach", "shop"]);
  endTasks(last);
}
