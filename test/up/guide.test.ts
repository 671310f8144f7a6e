/**
 * Follows docs/compose.md with Debian's Compose, Miniflux and PostgreSQL. In place of `tsctl setup`, which
 * packaging/three-commands tests, daemons are started directly, and the new hosts are workers. Needs root.
 */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { quote } from "../../src/model/text/shell-quote.js";
import { running } from "../cluster/with-cluster.js";
import { examplesOf, missingWords } from "../guides/examples.js";
import { minifluxImage, postgresImage } from "../https/application/images.js";

const HOSTS = ["host1", "host2", "host3"];
const PLUGINS = join(BUILD, "compose");
const COMMAND_LIMIT_MS = 400_000;

/** Runs a script in the project's folder on host1. @returns its output @throws Error when it fails */
type Shell = (script: string) => Promise<string>;

function openShell(cluster: Cluster): Shell {
  const [disk, srv] = [join(cluster.directory, "disk"), join(cluster.directory, "srv")];
  for (const folder of [join(disk, "feeds"), srv]) mkdirSync(folder, { recursive: true });
  // The hosts share this machine's files, but only host1 may have the project.
  cluster.run("host1", ["mount", "--bind", disk, srv]);
  const { PATH, DOCKER_HOST, DOCKER_CONFIG } = cluster.engines.clientEnvironment("host1");
  writeFileSync(join(DOCKER_CONFIG!, "config.json"), JSON.stringify({ cliPluginsExtraDirs: [PLUGINS] }));
  const options = { env: { PATH, DOCKER_HOST, DOCKER_CONFIG, HOME: disk }, timeout: COMMAND_LIMIT_MS };
  const start = `exec >&2; umask 022; cd ${srv}/feeds
    tsctl() { ${process.execPath} ${BUILD}/src/cli/tsctl.cjs -s ${cluster.socket} "$@"; }`;
  return async (script) => {
    const [program, ...args] = cluster.engines.command(cluster.host("host1"), ["bash", "-ec", `${start}\n${script}`]);
    return (await promisify(execFile)(program!, args, options)).stderr;
  };
}

async function followGuide(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const shell = openShell(cluster);
  const untilHealthy = (address = "127.0.0.1") =>
    until(`${address} answers`, async () => (await shell(`curl -sS -m 30 ${address}:8080/healthcheck`)) === "OK", {
      tolerates: () => true,
    });
  const setUp = async (hosts: readonly string[]) => {
    await Promise.all(hosts.filter((host) => !cluster.nodeId(host)).map((host) => cluster.startDaemon(host)));
    const ready = () => cluster.outcome(["node", "ls"]).stdout.match(/Ready.*docker/g)?.length;
    await cluster.until("all nodes run containers", () => ready() === hosts.length);
    await untilHealthy();
  };
  const left = [...examplesOf("compose")];
  const follow = async (chapter: string) => {
    while (left[0]?.chapter === chapter) {
      const { kind, text, shown } = left.shift()!;
      if (kind === "file") await shell(`printf %s ${quote(text)} >${/^# (.+)/.exec(text)![1]}`);
      else if (text.startsWith("tsctl setup")) await setUp(HOSTS.filter((host) => text.includes(host)));
      else {
        if (text.startsWith("curl")) await untilHealthy();
        let output = await shell(text);
        // On a busy machine Miniflux may listen only after its deployment has ended.
        if (/^tsctl up( --accept-checkout)?$/.test(text) && !output.includes("answers at"))
          output += await untilHealthy().then(() => shell(text));
        t.deepEqual(missingWords(shown, output), [], `${text}\n${output}`);
      }
    }
  };
  const hasRowAt = async (host: string) => {
    const { address } = cluster.host(host);
    await untilHealthy(address);
    t.regex(await shell(`curl -sS -u admin:change-me ${address}:8080/v1/categories`), /"title":"News"/, host);
  };

  await follow("What you have");
  await follow("Take it over");
  await hasRowAt("host1");
  const database = running(cluster, "feeds_db")[0]!.id;

  await follow("Change the configuration");
  await follow("Grow to three hosts");
  const web = running(cluster, "feeds_web");
  t.deepEqual(web.map(({ node }) => node).sort(), HOSTS);
  t.is(cluster.run("host2", ["ls", join(cluster.directory, "srv")]), "");
  for (const { slot, node } of web) {
    t.regex(cluster.control(["exec", `feeds_web.${slot}`, "cat", "/etc/miniflux.conf"]), /^POLLING_FREQUENCY=15$/m);
    await hasRowAt(node);
  }
  t.regex(await shell("mkdir -p ../copy/feeds; cp *.* ../copy/feeds; cd ../copy/feeds; tsctl up"), /up to date/);
  t.is(running(cluster, "feeds_db")[0]!.id, database, "the database has not restarted since the takeover");

  await follow("Remove it");
  await shell("rm compose.override.yaml; docker compose up -d");
  await hasRowAt("host1");
  t.deepEqual(left, [], "every chapter was followed");
}

test("an application moves from docker compose to one host, to three and back, with its files and rows", async (t) => {
  t.timeout(1_200_000);
  t.true(existsSync(PLUGINS), '"npm run setup promises" downloads Compose');
  const cluster = Cluster.prepare({ tag: `ug${process.pid % 10_000}`, hosts: HOSTS, engines: {} });
  try {
    await cluster.engines.start(cluster.hosts);
    await cluster.engines.of("host1").load(postgresImage("postgres:17"));
    await cluster.engines.load(minifluxImage("miniflux/miniflux:2.2.6", "trixie"));
    await followGuide(t, cluster);
  } catch (error) {
    t.log(cluster.logs());
    throw error;
  } finally {
    await cluster.remove();
  }
});
