/** What becomes of the files in the VOLUMEs of images, with real engines on two hosts. No specification mounts them. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { imageParts } from "../../scripts/fabric/image.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { Pusher, testImage } from "../manager/cluster-images/pusher.js";
import { STEADY_LEADER } from "./with-cluster.js";

const PGDATA = "/var/lib/postgresql/data";
/** As Redis does, it writes a file when it is stopped. */
const commandFor = (folder: string): string[] => [
  "sh",
  "-c",
  `trap 'echo bye >>${folder}/dump; exit 0' TERM; sleep 100000 & wait`,
];
const IMAGES = {
  "postgres:1": { Cmd: commandFor(PGDATA), Volumes: { [PGDATA]: {} } },
  "postgres:2": { Cmd: commandFor(PGDATA), Volumes: { [PGDATA]: {} } },
  "mysql:1": { Cmd: commandFor("/var/lib/mysql") },
  "app:1": { Cmd: commandFor("/data"), Volumes: { "/data": {} } },
  "app:2": { Cmd: commandFor("/data"), Volumes: { "/data": {} } },
};

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({
    tag: `rv${process.pid % 10_000}`,
    hosts: ["host1", "host2"],
    engines: {},
    daemonArguments: STEADY_LEADER,
    timeoutMs: 240_000,
  });
  const pusher = new Pusher(openChannel(grpcTarget(cluster.socket), skipVerifyCredentials()));
  try {
    for (const [name, config] of Object.entries(IMAGES)) {
      const { layers, description } = imageParts({ config: { ...config, Labels: { name } } });
      await pusher.push(testImage(name, [description, ...layers], JSON.parse(description).architecture));
    }
  } finally {
    pusher.client.close();
  }
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(() => cluster?.remove());

async function tsctl(t: ExecutionContext, line: string): Promise<string> {
  t.timeout(600_000);
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(splitWords(line)!);
  t.is(status, 0, `tsctl ${line}: ${stderr}`);
  return stdout;
}

/** Waits until a service's slot has a pinned volume. @returns its name and its node */
async function pinnedVolume(service: string): Promise<{ readonly name: string; readonly node: string }> {
  let found: string[] | undefined;
  await cluster.until(`${service} has a pinned volume`, async () => {
    const { stdout } = await cluster.outcomeMeanwhile(["volume", "ls"]);
    found = stdout
      .split("\n")
      .find((line) => line.includes(service) && line.includes("pinned"))
      ?.split(/ +/);
    return found !== undefined;
  });
  return {
    name: found!.find((word) => /^[0-9a-f]{64}$/.test(word))!,
    node: found!.find((word) => /^host\d$/.test(word))!,
  };
}

test("a database keeps its rows through an update, a move and its removal", async (t) => {
  const create =
    "service create --name ledger --update-order start-first --update-monitor 1s --image tswarm.internal/postgres:1";
  await tsctl(t, create);
  await tsctl(t, `exec ledger sh -c 'echo row >${PGDATA}/rows'`);
  const { name, node } = await pinnedVolume("ledger");
  // The container for which the engine has created the volume is removed by the move.
  await tsctl(t, `volume move ${name} --to ${node === "host1" ? "host2" : "host1"}`);
  await tsctl(t, "service update --image tswarm.internal/postgres:2 ledger");
  t.is(await tsctl(t, `exec ledger cat ${PGDATA}/rows ${PGDATA}/dump`), "row\nbye\nbye\n");
  t.notRegex(await tsctl(t, "service inspect --format json ledger"), /"mounts"/i);
  await tsctl(t, "service rm ledger");
  await tsctl(t, create);
  t.is(await tsctl(t, `exec ledger cat ${PGDATA}/rows`), "row\n");
});

test("the data of a database that is renamed is named by the deployment and by why", async (t) => {
  const path = join(cluster.directory, "renamed.yaml");
  const deploy = (name: string) => {
    const service = { image: "tswarm.internal/postgres:1", deploy: { update_config: { monitor: "1s" } } };
    writeFileSync(path, JSON.stringify({ services: { [name]: service } }));
    return cluster.outcomeMeanwhile(["stack", "deploy", "--prune", "--verify", "0s", "-c", path, "blog"]);
  };
  t.like(await deploy("db"), { status: 0 });
  const { name } = await pinnedVolume("blog_db");
  const { stderr } = await deploy("pg");
  t.regex(stderr.replace(/\s+/g, " "), new RegExp(`blog_pg does not get the data of blog_db.* volume ${name}`));
  const isReported = async (): Promise<boolean> => {
    const { stdout } = await cluster.outcomeMeanwhile(["why", "blog", "--format", "json"]);
    return stdout.includes("volume-left-behind") && stdout.includes(name);
  };
  await t.notThrowsAsync(cluster.until("why reports the volume", isReported));
});

test("a database whose image has no VOLUME keeps its rows", async (t) => {
  await tsctl(t, "service create --name orders --update-monitor 1s --image tswarm.internal/mysql:1");
  await tsctl(t, "exec orders sh -c 'echo row >/var/lib/mysql/rows'");
  await pinnedVolume("orders");
  await tsctl(t, "service scale orders=0");
  await tsctl(t, "service scale orders=1");
  t.is(await tsctl(t, "exec orders cat /var/lib/mysql/rows"), "row\n");
});

test("a database takes over the files that its last task had in no volume", async (t) => {
  const create = "service create --name stock --update-monitor 1s --image tswarm.internal/mysql:1";
  await tsctl(t, `${create} --label tswarm.volume.scope=per-node`);
  await tsctl(
    t,
    "exec stock sh -c 'mkdir -p /var/lib/mysql && cd /var/lib/mysql && echo row >rows && chown 999 . rows'",
  );
  await tsctl(t, "service update --label-rm tswarm.volume.scope --force stock");
  await pinnedVolume("stock");
  t.is(await tsctl(t, "exec stock sh -c 'cd /var/lib/mysql && cat * && stat -c %u . rows'"), "bye\nrow\n999\n999\n");
});

test("each spread replica of a project keeps its files, also those that it writes when it is stopped", async (t) => {
  const path = join(cluster.directory, "compose.yaml");
  const up = (image: string): Promise<string> => {
    const deploy = { replicas: 2, update_config: { order: "stop-first", monitor: "1s" } };
    const app = { image: `tswarm.internal/${image}`, restart: "always", deploy };
    writeFileSync(path, JSON.stringify({ name: "shop", services: { app } }));
    return tsctl(t, `up -f ${path} --verify 0s`);
  };
  await up("app:1");
  await tsctl(t, "exec shop_app.1 sh -c 'echo row >/data/rows'");
  await up("app:2");
  t.is(await tsctl(t, "exec shop_app.1 sh -c 'cat /data/*'"), "bye\nrow\n");
  t.is(await tsctl(t, "exec shop_app.2 sh -c 'cat /data/*'"), "bye\n");
});
