/** Debian's RabbitMQ keeps its queues under its host name. `tsctl up` takes it over from the real Compose. Needs root. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { baseImageOf } from "../cluster/replication/bed.js";
import { running } from "../cluster/with-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const LIMIT_MS = 600_000;
/** `side` shares the network of `mq`, and writes to a volume too. */
const project = (version: number): string => `
name: shop
services:
  mq:
    image: rabbitmq:3
    restart: always
    environment: { VERSION: ${version} }
    volumes: [queues:/var/lib/rabbitmq]
    healthcheck: { test: amqp-declare-queue -d -q orders, interval: 2s, start_period: 5m }
  side:
    image: rabbitmq:3
    command: sleep 100000
    stop_signal: SIGKILL
    network_mode: service:mq
    volumes: [notes:/notes]
volumes: { queues: {}, notes: {} }
`;
const IMAGE_CONFIG = {
  Cmd: ["/usr/lib/rabbitmq/bin/rabbitmq-server"],
  User: "rabbitmq",
  Env: ["PATH=/usr/bin", "HOME=/var/lib/rabbitmq", "LANG=C.UTF-8", "RABBITMQ_LOGS=-"],
};

let cluster: Cluster;
let hostname: string;
const sent: string[] = [];

const file = (): string => join(cluster.directory, "compose.yaml");
const tsctl = (...args: readonly string[]): Promise<string> => cluster.controlMeanwhile(args);
const up = (...flags: readonly string[]): Promise<string> => tsctl("up", "-f", file(), ...flags);
/** RabbitMQ has a message on its disk once it has confirmed it, which this client does not wait for. */
const publish = (text: string): string =>
  `amqp-publish -p -r orders -b '${text}' && until grep -rqF '${text}' /var/lib/rabbitmq/mnesia; do sleep 1; done`;

function dockerOf(t: ExecutionContext): DockerCliUser {
  const env = cluster.engines.clientEnvironment("host2");
  writeFileSync(
    join(env.DOCKER_CONFIG!, "config.json"),
    JSON.stringify({ cliPluginsExtraDirs: [join(BUILD, "compose")] }),
  );
  return new DockerCliUser(t, { ...env, COMPOSE_FILE: file() });
}

/** Checks that the queue has all messages so far, and adds one. */
async function checkQueue(t: ExecutionContext): Promise<void> {
  const inTask = (script: string) => tsctl("exec", "shop_mq", "--", "sh", "-c", script);
  t.is((await inTask("hostname")).trim(), hostname);
  t.is((await inTask("/usr/lib/rabbitmq/bin/rabbitmqctl -s list_queues messages")).trim(), String(sent.length));
  sent.push(`order ${sent.length}`);
  await inTask(publish(sent.at(-1)!));
}

function step(title: string, act: (t: ExecutionContext) => Promise<unknown>): void {
  test.serial(`RabbitMQ keeps its messages through ${title}`, async (t) => {
    t.timeout(LIMIT_MS);
    await act(t);
    await checkQueue(t);
  });
}

test.before(async (t) => {
  t.timeout(LIMIT_MS);
  cluster = await Cluster.start({ tag: `mq${process.pid % 10_000}`, hosts: ["host1", "host2"], engines: {} });
  const base = readFileSync(baseImageOf("test/up/rabbitmq"));
  await cluster.engines.load(makeImage({ tags: ["rabbitmq:3"], base, config: IMAGE_CONFIG }));
  writeFileSync(file(), project(1));
  const user = dockerOf(t);
  await user.docker("compose up --wait");
  hostname = (await user.docker("exec shop-mq-1 hostname")).trim();
  sent.push("order 0");
  await user.docker("exec shop-mq-1 sh -c", { rest: [publish(sent[0]!)] });
});
test.after.always(() => cluster?.remove());

step("a takeover", () => up("--take-over"));

step("a crash", async (t) => {
  const { id } = running(cluster, "shop_mq")[0]!;
  const user = dockerOf(t);
  await user.docker(`kill ${await user.docker("ps -q --filter name=shop_mq")}`);
  const isReplaced = () => running(cluster, "shop_mq").some((task) => task.id !== id);
  await until("the task is replaced", isReplaced, { limitMs: LIMIT_MS, intervalMs: 1000 });
});

step("an update", () => {
  writeFileSync(file(), project(2));
  return up();
});

step("down", () => tsctl("down", "-f", file()).then(() => up()));

test.serial("the name of a sidecar resolves", async (t) => {
  t.timeout(LIMIT_MS);
  await tsctl("service", "update", "--hostname", "side", "shop_side");
  t.regex(await tsctl("exec", "shop_side", "--", "getent", "hosts", "side"), new RegExp(`${hostname} side`));
});

step("a backup that is restored on another node", async () => {
  const [key, repository] = [join(cluster.directory, "key"), join(cluster.directory, "backups")];
  writeFileSync(key, `${"0123456789abcdef".repeat(4)}\n`);
  mkdirSync(repository);
  await tsctl("secret", "create", "key", key);
  await tsctl(
    "backup-target",
    "create",
    "main",
    "--no-nightly",
    "--repository",
    repository,
    "--password-secret",
    "key",
  );
  await tsctl("service", "rm", "shop_side");
  await tsctl("backup", "create", "shop_queues");
  await tsctl("backup", "restore", "shop_queues", "--to", "host1", "--force");
  const hasMoved = () => running(cluster, "shop_mq")[0]?.node === "host1";
  await until("the task runs on host1", hasMoved, { limitMs: LIMIT_MS, intervalMs: 1000 });
});

test.serial("the messages come in their order", async (t) => {
  t.timeout(LIMIT_MS);
  const script = "while amqp-get -q orders; do echo; done";
  t.deepEqual((await tsctl("exec", "shop_mq", "--", "sh", "-c", script)).trim().split("\n"), sent);
});
