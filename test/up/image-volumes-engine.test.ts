/**
 * What becomes of the files in an image's VOLUME, with real engines on two hosts and a registry that only they reach.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { RegistryCluster } from "../../scripts/fabric/registry-cluster.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { start } from "../cli/run.js";
import { temporaryDirectory } from "../temporary-directory.js";

let started: Promise<RegistryCluster> | undefined;
test.after.always(async () => (await started?.catch(() => undefined))?.remove());

/** As Redis does, it writes a file when it is stopped. */
const Cmd = ["sh", "-c", "trap 'echo bye >>/var/db/data/dump; exit 0' TERM; sleep 100000 & wait"];
const ROWS = "/var/db/data/rows";

async function startBed(): Promise<RegistryCluster> {
  const tag = `iv${process.pid % 10000}`;
  const bed = await RegistryCluster.start({ tag, hosts: ["host1", "host2"], timeoutMs: 400_000 });
  const declaring = (...paths: string[]) => ({
    config: { Cmd, Volumes: Object.fromEntries(paths.map((path) => [path, {}])) },
  });
  await bed.registry.push("new:1", declaring("/var/db/data/", "/tmp"));
  await bed.registry.push("new:2", declaring("/var/db/data", "/more"));
  await bed.registry.push("old:1", declaring("/var/db/data"));
  return bed;
}

async function project(t: ExecutionContext, name: string, top: object = {}) {
  t.timeout(1_200_000);
  started ??= startBed();
  const { cluster, registry } = await started;
  const cwd = temporaryDirectory(t);
  const { PATH = "", DOCKER_HOST = "", DOCKER_CONFIG = "" } = cluster.engines.clientEnvironment("host1");
  const run = (line: string) =>
    start(["-s", cluster.socket, ...splitWords(line)!], { PATH, DOCKER_HOST, DOCKER_CONFIG }, { cwd }).outcome;
  const tsctl = async (line: string) => {
    const { status, stdout, stderr } = await run(line);
    t.is(status, 0, `${line}: ${stderr}`);
    return stdout + stderr;
  };
  const problem = async () => {
    const { problems } = JSON.parse((await run(`why --format json ${name}_db`)).stdout);
    return (problems as { kind: string; cause: string; command: string }[]).find(
      ({ kind }) => kind === "replica-started-empty",
    );
  };
  return {
    cluster,
    run,
    tsctl,
    problem,
    write(image: string, keys: object = {}) {
      const db = { image: `${registry.address}/${image}`, restart: "always", ...keys };
      writeFileSync(join(cwd, "compose.yaml"), JSON.stringify({ name, services: { db }, ...top }));
    },
    up: (flags = "") => tsctl(`up --resolve-image never --verify 0s ${flags}`),
    rows: async (task = "db") => (await run(`exec ${task} cat ${ROWS}`)).stdout,
    bringBack: async () => tsctl((await problem())!.command.replace(/^tsctl /, "")),
  };
}

test.serial("a spread replica keeps its files in a power cut, and why brings them back after down", async (t) => {
  const { cluster, tsctl, write, up, rows, problem, bringBack } = await project(t, "cut");
  write("old:1", { deploy: { placement: { constraints: ["node.hostname==host2"], max_replicas_per_node: 2 } } });
  await up();
  await tsctl(`exec db sh -c 'seq 100 >${ROWS}'`);
  const before = await rows();

  await cluster.powerOff("host2");
  cluster.heal("host2");
  await cluster.engines.of("host2").restart();
  await cluster.startDaemon("host2");
  await cluster.until("the files are back", async () => (await rows()) === before);
  await tsctl("restart --drop-image-volumes");
  await tsctl("service update --force cut_db");
  t.is(await rows(), before);
  t.is(await problem(), undefined);

  await tsctl("down");
  await up();
  t.is(await rows(), "");
  t.notRegex((await problem())!.cause, /undoes the suggested command/);
  await bringBack();
  t.is(await rows(), before);
  t.is(await problem(), undefined);
  t.regex(await up(), /up to date/);
  await tsctl("down");
  await up();
  t.is(await rows(), before);
  await tsctl("down");
});

test("a VOLUME keeps its files until up -V", async (t) => {
  const { tsctl, write, up, rows, problem } = await project(t, "new", { volumes: { high: null } });
  write("new:1", { volumes: ["high:/var/db"] });
  const first = await up();
  t.regex(first, /db: the image's VOLUME \/var\/db\/data becomes the volume new_db.1--var--db--data\n.* on one node/);
  t.notRegex(first, /\/tmp becomes/);
  await tsctl(`exec db sh -c 'echo row >${ROWS}'`);
  t.regex(await up(), /up to date/);
  await tsctl("restart");
  t.is(await tsctl("exec db cat /var/db/data/dump"), "bye\n");
  write("new:2", { volumes: ["high:/var/db"] });
  await up();
  await tsctl("exec db sh -c 'echo more >/more/rows'");
  await tsctl("service update --force new_db");
  t.is(await tsctl("exec db cat /more/rows"), "more\n");
  await tsctl("stack rollback --yes new");
  t.regex(await tsctl("down"), /volume new_db.1--var--db--data stays/);
  await up();
  t.is(await rows(), "row\n");
  t.is(await problem(), undefined);

  await up("-V");
  t.is(await rows(), "");
  await tsctl(`exec db sh -c 'echo renewed >${ROWS}'`);
  t.regex(await up(), /up to date/);
  await tsctl("down");
  await up();
  t.is(await rows(), "renewed\n");
  await tsctl("down");
});

test("each replica of a spread service gets back its own files", async (t) => {
  const { tsctl, write, up, rows, bringBack } = await project(t, "spread");
  write("old:1", { deploy: { replicas: 2 } });
  t.notRegex(await up(), /becomes the volume/);
  for (const slot of [1, 2]) await tsctl(`exec db.${slot} sh -c 'echo row ${slot} >${ROWS}'`);
  t.regex(
    oneLine(await tsctl("down")),
    /spread_db will start without the files .* \/var\/db\/data.*host1, host2.*a week.*"tsctl why spread_db"/,
  );
  await up();
  t.is(await rows("db.2"), "");
  await bringBack();
  t.regex(await up(), /up to date/);
  t.deepEqual([await rows("db.1"), await rows("db.2")], ["row 1\n", "row 2\n"]);
  t.notRegex(await tsctl("down"), /a week/);
});
