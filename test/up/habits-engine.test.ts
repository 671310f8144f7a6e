/**
 * Plays habits from Compose on a project that was taken over, with a real engine and two versions of Compose. Needs
 * root.
 */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { BLOCKING_NETWORK } from "../../src/agent/engine/compose-containers.js";
import { EngineProxy } from "../agent/runtime/docker/engine-proxy.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { receive } from "../monitoring/receiver.js";

const withCluster = sharedCluster("uh", { hosts: ["host1"], clients: ["client"], engines: {}, timeoutMs: 120_000 });

const FILE = `
services:
  db: { image: "redis:7", volumes: ["rows:/data"], stop_signal: SIGKILL }
  web:
    image: app:1
    container_name: NAME-front
    stop_signal: SIGKILL
    volumes: ["static:/static", "./users:/users:ro"]
volumes: { rows: , static: }
`;
const config = { Cmd: ["sleep", "1000000"] };

interface Compose {
  /** The folder with Compose; by default that of the current one. */
  readonly plugins?: string;
  readonly rewrite?: (url: string) => string;
}

/** Since 5.6, Compose lists a project's containers only with the label `config-hash`, also when it starts them. */
function withConfigHash(url: string): string {
  const { pathname, searchParams } = new URL(url, "http://engine");
  const filters = JSON.parse(searchParams.get("filters") ?? "{}") as { label?: Record<string, boolean> };
  if (!pathname.endsWith("/containers/json") || !filters.label?.["com.docker.compose.oneoff=False"]) return url;
  filters.label["com.docker.compose.config-hash"] = true;
  searchParams.set("filters", JSON.stringify(filters));
  return `${pathname}?${searchParams}`;
}

async function openProject(t: ExecutionContext, cluster: Cluster, name: string, { plugins, rewrite }: Compose = {}) {
  await cluster.engines.load(makeImage({ tags: ["redis:7", "app:1"], config }));
  const [cwd, home] = [join(cluster.directory, name), join(cluster.directory, `${name}-home`)];
  mkdirSync(cwd);
  const write = (file: string, text: string) => writeFileSync(join(cwd, file), text);
  write("compose.yaml", FILE.replace("NAME", name));
  write("users", "ann\nbob\n");
  const { socket } = cluster.engines.of("host1");
  const proxy = rewrite && Object.assign(await EngineProxy.start(`${socket}.${name}`, socket), { rewrite });
  t.teardown(() => proxy?.stop());
  const env = dockerToolsEnvironment(proxy?.socket ?? socket, home);
  if (plugins) writeFileSync(join(home, "config.json"), JSON.stringify({ cliPluginsExtraDirs: [plugins] }));
  const tsctl = `${process.execPath} ${BUILD}/src/cli/tsctl.cjs -s ${cluster.socket}`;
  const run = (script: string) =>
    new Promise<{ readonly hasFailed: boolean; readonly text: string }>((resolve) => {
      const args = ["-ec", `exec 2>&1 </dev/null; ${script.replaceAll(/(?<!-)tsctl/g, tsctl)}`];
      execFile("bash", args, { cwd, env }, (error, text) => resolve({ hasFailed: error !== null, text }));
    });
  const expect = (fails: boolean) => async (script: string) => {
    const { hasFailed, text } = await run(script);
    t.log(`$ ${script}\n${text}`);
    t.is(hasFailed, fails, script);
    return text;
  };
  const until = (script: string, wanted: RegExp, timeoutMs?: number) =>
    cluster.until(`${script} prints ${wanted}`, async () => wanted.test((await run(script)).text), timeoutMs);
  const [works, fails] = [expect(false), expect(true)];
  await works("docker compose version; docker compose up -d; tsctl up --take-over --verify 0s");
  await until(`docker ps -aq -f label=com.tswarm.placeholder -f name=${name} | wc -l`, /^2/);
  return { write, works, fails, until };
}

for (const [name, compose] of [
  ["debian", { plugins: join(BUILD, "compose") }],
  ["current", {}],
  ["filtering", { rewrite: withConfigHash }],
] as const) {
  test.serial(`the ${name} Compose starts no service beside its task, and works again after down`, async (t) => {
    await withCluster(t, async (cluster) => {
      const { works, fails, until } = await openProject(t, cluster, name, compose);
      const old = () => works(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' ${name}-db-1 ${name}-front`);
      const before = await old();
      const advice = "rewrite" in compose ? /use-tsctl-or-run-tsctl-down/ : /tswarm runs \w+ now, so use tsctl/;
      t.regex(await fails("docker compose up -d db"), advice);
      const starts = ["up -d", "up", "up -d --no-recreate", "start web", "restart db", "up -d --force-recreate db"];
      for (const words of starts) await fails(`docker compose ${words}`);
      await fails("docker compose create; docker compose start");
      await fails(`docker start ${name}-db-1`);

      // Version 0.7.0 has left only a placeholder.
      await cluster.stopDaemon("host1");
      await works(`docker network disconnect ${BLOCKING_NETWORK} ${name}-db-1`);
      await cluster.startDaemon("host1");
      await until(`docker inspect -f '{{.NetworkSettings.Networks}}' ${name}-db-1`, new RegExp(BLOCKING_NETWORK));
      await fails("docker compose up -d db");
      t.is(await old(), before);

      t.regex(await fails("docker compose down; docker compose up -d db"), /Removed.*is already in use/s);
      t.is(await works("docker compose ps -aq"), "");
      await works(`docker rm ${name}-front`);
      await until(`docker ps -aq -f name=^${name}-front$`, /\w/);
      await cluster.stopDaemon("host1");
      await fails("docker compose up -d web");
      await cluster.startDaemon("host1");
      await until("tsctl exec db echo yes", /^yes/);
      await fails("docker compose up -d db");

      await works("tsctl down; docker compose up -d");
      t.is(await works("docker ps -aq -f label=com.tswarm.placeholder"), "");
      await works("docker compose down -v");
    });
  });
}

test.serial("a second server is an error and is notified, and edits and commands behave as expected", async (t) => {
  await withCluster(t, async (cluster) => {
    const { write, works, fails, until } = await openProject(t, cluster, "shop");
    const { messages } = await receive(cluster);
    await works("docker run -d --name backup -v shop_rows:/data app:1");
    // A node that is away cannot block the container again.
    const force = async (container: string) => {
      await cluster.stopDaemon("host1");
      await works(`docker network disconnect ${BLOCKING_NETWORK} ${container}; docker start ${container}`);
      await cluster.startDaemon("host1");
    };
    await force("shop-front");
    await until("tsctl why", /second server runs on volume shop_static/, 10_000);
    t.notRegex(await works("tsctl why"), /shop_rows/);
    await works("docker kill shop-front");
    await force("shop-db-1");
    await until("tsctl why", /second server runs on volume shop_rows/, 10_000);
    t.regex(await works("tsctl why"), /docker stop shop-db-1/);
    await cluster.until("it is sent", () => messages().some(({ message }) => message.includes("shop-db-1")));
    await works("docker kill shop-db-1; docker rm -f backup");
    await until("tsctl why", /second server has run on volume shop_rows/, 10_000);
    await until("docker inspect -f '{{.NetworkSettings.Networks}}' shop-db-1", new RegExp(BLOCKING_NETWORK));

    await works("tsctl run web touch /static/new; tsctl exec web ls /static/new");
    t.regex(await fails("tsctl run db touch /data/new"), /a database takes one writer/);

    write("users", "ann\n");
    const note =
      /web does not have your local changes to \.\/users, because this\s+command does not deploy files\s+To apply your files: {2}tsctl up\s/;
    t.regex(await fails("tsctl restart web"), /restart would leave out your changes to \.\/users/);
    t.regex(await works("script -qec 'tsctl exec web true' /dev/null"), note);
    t.is(await works("tsctl exec web cat /users"), "ann\nbob\n");
    await works("tsctl up --verify 0s");
    t.notRegex(await works("tsctl restart web"), /does not have your local changes/);
  });
});
