/** Tests how `tsctl backup restore` loads a dump, on real nodes and with a process as the database. */

import { randomBytes } from "node:crypto";
import { chownSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { procText } from "../../scripts/fabric/host-processes.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { heartbeatSeconds, running } from "../cluster/with-cluster.js";
import { PROJECT } from "../sources.js";

const HOSTS = ["host1", "host2", "host3"];
const TOKEN = randomBytes(16).toString("hex");
const STORE = join(PROJECT, "test/backups/databases/store.mjs");

let cluster: Cluster;
/** The targets of the service's two volumes, and a file for which a load can wait. */
let data: string;
let journal: string;
let gate: string;
/** The server replaces this unix socket when it starts, as databases do. */
let socket: string;

const tsctl = (line: string, ...more: string[]) => cluster.controlMeanwhile([...line.split(" "), ...more]);
const outcome = (line: string, ...more: string[]) => cluster.outcomeMeanwhile([...line.split(" "), ...more]);
const setLoad = (line: string) => tsctl("service update db --detach --label-add", `tswarm.backup.load=${line}`);
const pathOf = (host: string, volume: string, file: string) =>
  join(cluster.stateDir(host), "volumes", volume, "_data", file);
const read = (host: string, volume: string, file = "rows") => readFileSync(pathOf(host, volume, file), "utf8");
const runsOn = (host: string) => cluster.until(`db runs on ${host}`, () => running(cluster, "db")[0]?.node === host);
const servers = () =>
  readdirSync("/proc").filter(
    (pid) => /^\d+$/.test(pid) && procText(Number(pid), "cmdline").startsWith(`${process.execPath}\0${STORE}\0${data}`),
  );
const plainLoad = () => `[ "$TOKEN" = "$(cat /run/secrets/token)" ] && cat >${data}/rows`;

/** Starts a restore whose load waits for the gate. @returns its outcome, in an object so that it is not awaited */
async function heldRestore() {
  rmSync(gate, { force: true });
  await setLoad(`: >${data}/held; until [ -e ${gate} ]; do sleep 0.1; done; ${plainLoad()}`);
  const ended = outcome("backup restore data --force");
  const volumes = join(cluster.stateDir("host3"), "volumes");
  await cluster.until("the load has begun", () =>
    readdirSync(volumes).some((name) => name.includes(".incoming-") && existsSync(pathOf("host3", name, "held"))),
  );
  return { ended };
}

async function untilNothingIsLeft(): Promise<void> {
  await cluster.until(
    "nothing is left of the load",
    async () => servers().length === 1 && !/incoming/.test(await tsctl("volume ls")),
  );
}

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({ hosts: HOSTS, managers: HOSTS, tag: `dr${process.pid % 10000}` });
  const inFolder = (name: string) => join(cluster.directory, name);
  data = inFolder("data");
  journal = inFolder("journal");
  gate = inFolder("gate");
  socket = inFolder("sockets/db");
  for (const folder of [data, journal, inFolder("sockets"), inFolder("nas")]) mkdirSync(folder);
  writeFileSync(inFolder("key"), randomBytes(32).toString("hex"));
  writeFileSync(inFolder("token"), TOKEN);
  await tsctl(`update --dispatcher-heartbeat ${heartbeatSeconds() + 3}s`);
  await tsctl("secret create key", inFolder("key"));
  await tsctl("secret create token", inFolder("token"));
  await tsctl("backup-target create nas --no-nightly --password-secret key --repository", inFolder("nas"));
  await tsctl("volume create --node host3 data");
  await tsctl("network create back");
  writeFileSync(pathOf("host3", "data", "rows"), "dumped\n");
  await tsctl(
    "service create --name db --user root --network back --publish 7000:7000 --secret token --secret-env TOKEN=token",
    ...["--mount", `source=data,target=${data}`],
    ...["--mount", `source=journal,target=${journal},volume-label=tswarm.backup.schedule=off`],
    ...["--", process.execPath, STORE, data, journal, socket],
  );
});

test.after.always(() => cluster?.remove());

test.serial("a dump without a load command gets one warning, and is restored as a file", async (t) => {
  const labelled = await outcome("service update db --label-add", `tswarm.backup.dump=cat ${data}/rows`);
  t.regex(oneLine(labelled.stderr), /a restore cannot load the dumps of volume data; set the label tswarm.backup.load/);
  t.notRegex((await outcome("service update db --label-add other=1")).stderr, /cannot load/);
  await tsctl("backup create data");
  writeFileSync(pathOf("host3", "data", "rows"), "live\n");
  t.regex(
    oneLine((await outcome("backup restore data --force")).stderr),
    /is a dump, .* the label tswarm\.backup\.load/,
  );
  await tsctl("backup restore data --as file");
  t.is(read("host3", "file", "dump"), "dumped\n");
});

test.serial("--as loads the dump in a task that has secrets, no network and none of the live volumes", async (t) => {
  await setLoad(plainLoad());
  const { status, stderr } = await outcome("backup restore data --as loaded --to host2");
  t.is(status, 0, stderr);
  t.regex(stderr, /starting service db on a new volume/);
  t.deepEqual(
    ["rows", "interfaces", "stopped"].map((file) => read("host2", "loaded", file)),
    ["dumped\n", "lo", ""],
  );
  t.false(existsSync(pathOf("host2", "journal", "")));
  // The hosts of a test share their files, so the socket of the last load is still there.
  await tsctl("service update db --force");
  const live = [statSync(socket).ctimeMs, read("host3", "journal", "entries")];
  await tsctl("backup restore data --as beside");
  t.deepEqual([statSync(socket).ctimeMs, read("host3", "journal", "entries")], live);
  t.deepEqual([read("host3", "beside"), read("host3", "data")], ["dumped\n", "live\n"]);
  await tsctl("backup restore data --as unloaded --no-load");
  t.is(read("host3", "unloaded", "dump"), "dumped\n");
  t.like(await outcome("backup restore data --no-load"), { status: 2 });
});

for (const [title, load, error] of [
  [
    "fails",
    () => `echo "no entry for $TOKEN" >&2; exit 4`,
    /exited with status 4; its output ends with: no entry for \(hidden\)$/m,
  ],
  ["fails in a pipeline", () => `false | cat - /dev/null; false | cat`, /the load command exited with status 1/],
  ["does not read the dump", () => "echo done", /has not read all of its standard input/],
  ["does not exist", () => '["no-such-client"]', /exited with status 127/],
  [
    "is not saved at the stop",
    () => `cat >${data}/fails-to-stop`,
    /service db exited with status 5 when it was stopped/,
  ],
  [
    "needs another volume",
    () => `cat >${data}/needs-journal`,
    /needs files in .*journal, .* status 3.*the journal is missing/,
  ],
] as const) {
  test.serial(`the live task is left alone by a load that ${title}`, async (t) => {
    const before = servers();
    await setLoad(load());
    const { status, stderr } = await outcome("backup restore data --force");
    t.is(status, 1, stderr);
    t.regex(oneLine(stderr), error);
    await untilNothingIsLeft();
    t.deepEqual([servers(), read("host3", "data")], [before, "live\n"]);
    t.notRegex(await tsctl("events --since 1h --until 0s"), /its output ends with/);
  });
}

test.serial("an offline load runs before the server, and ends the state that failed loads have left", async (t) => {
  t.regex(await tsctl("backup ls"), /^data +nas +unloadable /m);
  await setLoad(`[ ! -e ${data}/interfaces ] && ${plainLoad()}`);
  await tsctl("service update db --label-add tswarm.backup.load-offline=true");
  await tsctl("backup restore data --as offline");
  await tsctl("service update db --label-rm tswarm.backup.load-offline");
  t.deepEqual([read("host3", "offline"), read("host3", "offline", "stopped")], ["dumped\n", ""]);
  t.regex(await tsctl("backup ls"), /^data +nas +ok /m);
});

for (const [title, interrupt, error] of [
  ["--cancel", () => tsctl("backup restore data --cancel"), /was canceled/],
  [
    "a crash of the agent",
    () => cluster.stopDaemon("host3", "SIGKILL").then(() => cluster.startDaemon("host3")),
    /was restarted/,
  ],
] as const) {
  test.serial(`${title} ends a load, and leaves nothing of it`, async (t) => {
    const before = servers();
    const { ended } = await heldRestore();
    await interrupt();
    t.regex((await ended).stderr, error);
    await untilNothingIsLeft();
    t.deepEqual([servers(), read("host3", "data")], [before, "live\n"]);
  });
}

test.serial("a load continues under a new leader, and the previous data is kept", async (t) => {
  const { ended } = await heldRestore();
  const loading = servers();
  const leader = await cluster.untilLeader();
  cluster.pauseManager(leader);
  const other = HOSTS.find((host) => host !== leader)!;
  await cluster.until("another manager leads", async () => {
    const { stdout } = await cluster.outcomeMeanwhile(["node", "ls", "--timeout", "2s"], other);
    return stdout.split("\n").some((line) => /Leader/i.test(line) && !line.includes(leader));
  });
  cluster.continueManager(leader);
  t.deepEqual(servers(), loading);
  writeFileSync(gate, "");
  const { status, stderr } = await ended;
  t.is(status, 0, stderr);
  const kept = /keeps the previous data as (\S+)/.exec(stderr)![1]!;
  t.deepEqual([read("host3", "data"), read("host3", kept)], ["dumped\n", "live\n"]);
  await runsOn("host3");
});

test.serial("a dump is loaded into a pinned directory, which keeps its owner", async (t) => {
  const directory = join(cluster.directory, "directory");
  mkdirSync(directory);
  chownSync(directory, 70, 70);
  const server = `require("net").createServer().listen(7000)`;
  await tsctl(
    `service create --name files --user root --constraint node.hostname==host1 --label tswarm.volume.pin=${data}`,
    ...["--label", "tswarm.backup.dump=echo dumped", "--label", `tswarm.backup.load=cat >${data}/rows`],
    ...["--mount", `type=bind,source=${directory},target=${data}`, "--", process.execPath, "-e", server],
  );
  const volume = directoryVolumeName(directory);
  await tsctl("backup create", volume);
  await tsctl("backup restore --force", volume);
  t.deepEqual([readFileSync(join(directory, "rows"), "utf8"), statSync(directory).uid], ["dumped\n", 70]);
  await tsctl("service rm files");
});

test.serial("a dump is loaded for a service that waits for the volume of a lost node", async (t) => {
  await tsctl("service update db --mount-rm", journal);
  await setLoad(plainLoad());
  await cluster.powerOff("host3");
  await cluster.until("host3 is down", async () => /host3 +Down/i.test((await outcome("node ls")).stdout), 300_000);
  await tsctl("node demote host3");
  await tsctl("node rm --force host3");
  await cluster.until("the remedy is a restore in place", async () =>
    /backup restore data(?! --as)/.test((await outcome("why db")).stdout),
  );
  t.notRegex((await outcome("why db")).stdout, /--as/);
  await tsctl("backup restore data --to host2");
  await runsOn("host2");
  t.is(read("host2", "data"), "dumped\n");
});
