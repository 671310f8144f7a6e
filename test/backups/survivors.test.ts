/** The only manager is restored from an old backup, while its workers have newer tasks, routes and data. Needs root. */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DAEMON } from "../../scripts/fabric/programs.js";
import type { WordedProblem } from "../../src/diagnosis/problem.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { running, withCluster } from "../cluster/with-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { FRIEND, GuardedRoutes, STRANGER } from "./guarded-routes.js";

const KEY = "0123456789abcdef".repeat(4);
/** It answers with its task's id. With a volume, each request adds a row, and the answer is their number. */
const SERVER = `
const fs = require("node:fs");
const { ROWS, TASK_ID } = process.env;
require("node:http").createServer((_, response) => {
  if (ROWS) fs.appendFileSync(ROWS, "x");
  response.end(ROWS ? String(fs.statSync(ROWS).size) : TASK_ID);
}).listen(80);`;

test("what the workers have that is newer than the backup runs on until a person decides", async (t) => {
  const directory = temporaryDirectory(t);
  const hosts = ["host1", "host2", "host3"];
  await withCluster(t, "sv", { hosts, clients: [STRANGER, FRIEND], timeoutMs: 120_000 }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]): string => cluster.control([...line.split(" "), ...more]);
    const create = (name: string, port: number, flags: string): string =>
      tsctl(
        `service create --name ${name} -p ${port}:80 -e TASK_ID={{.Task.ID}} ${flags} --`,
        process.execPath,
        "-e",
        SERVER,
      );
    const visit = (host: string, port: number): string =>
      cluster.run(STRANGER, ["sh", "-c", `curl -sm 2 ${cluster.host(host).address}:${port} || true`]);
    const problems = (): readonly WordedProblem[] => JSON.parse(cluster.outcome(["why", "--format", "json"]).stdout);
    const held = (): readonly string[] =>
      problems().flatMap(({ kind, subject }) => (kind === "held-after-recovery" ? subject.name : []));
    const [share, data] = [join(directory, "share"), join(directory, "data")];
    for (const folder of [share, data]) mkdirSync(folder);
    writeFileSync(join(directory, "key"), KEY);
    tsctl("secret create key", join(directory, "key"));
    tsctl("backup-target create main --no-nightly --password-secret key --repository", share);
    tsctl("node update --availability drain host1");
    tsctl("node update --availability pause host3");
    create("db", 8001, `--mount source=rows,target=${data} -e ROWS=${data}/rows`);
    create("admin", 8002, "--constraint node.hostname==host2");
    create("same", 8003, "--constraint node.hostname==host2");
    tsctl("node update --availability active host3");
    const routes = new GuardedRoutes(cluster, hosts);
    tsctl("ingress enable --email admin@example.test --acme-directory https://127.0.0.1:1/");
    cluster.control(routes.deployment("open"));
    await routes.untilAll(STRANGER, "200 200");
    tsctl("backup --target main");

    cluster.control(routes.deployment("guarded"));
    await routes.untilAll(STRANGER, "401 403");
    const stranger = routes.besiege();
    t.teardown(stranger.stop);
    tsctl("volume move rows --to host3");
    tsctl("service update --label-add tswarm.allow-from=192.0.2.1 admin");
    create("fresh", 8004, "--constraint node.hostname==host3");
    create("trial", 8005, "--constraint node.hostname==host3");
    await cluster.until("the list is in force", () => visit("host2", 8002) === "");
    const [same, fresh] = ["same", "fresh"].map((name) => running(cluster, name)[0]!.id);
    t.is(visit("host2", 8001), "1");

    await cluster.stopDaemon("host1");
    await cluster.stopDaemon("host3");
    cluster.leave("host1");
    const stateDir = cluster.stateDir("host1");
    rmSync(stateDir, { recursive: true });
    const restore = [DAEMON, "restore", "-d", stateDir, "--repository", share];
    const [program, ...args] = cluster.engines.command(cluster.host("host1"), restore);
    t.like(spawnSync(program!, args, { encoding: "utf8", input: `${KEY}\n` }), { status: 0, stderr: "" });
    await cluster.startDaemon("host1");

    await cluster.until(
      "host2 has reported, and host3 is awaited",
      () => held().toSorted().join() === "admin,cluster,site",
    );
    t.log(cluster.outcome(["why"]).stdout);
    await cluster.until("the unchanged service answers on the manager", () => visit("host1", 8003) === same);
    t.deepEqual([visit("host2", 8001), visit("host2", 8004)], ["2", fresh]);
    t.deepEqual([routes.statuses(FRIEND, "host2"), routes.statuses(STRANGER, "host2")], ["200 200", "401 403"]);
    await cluster.until("why finds no fault with host2", () =>
      problems().every(({ subject }) => subject.name !== "host2"),
    );
    t.regex(cluster.outcome(["backup", "create", "rows"]).stderr, /may have a newer copy/);

    await cluster.startDaemon("host3");
    await cluster.until("host3 has reported", () => held().toSorted().join() === "admin,fresh,rows,site,trial");
    t.log(cluster.outcome(["why"]).stdout);
    // The probes of the new manager's tunnels take some seconds.
    await cluster.until("why names nothing else", () =>
      problems().every(({ kind }) => ["held-after-recovery", "backup-missing", "drain-restored"].includes(kind)),
    );
    await cluster.stopDaemon("host3");
    await cluster.startDaemon("host3");
    await cluster.untilReady();
    create("later", 8006, "--constraint node.hostname==host3");
    tsctl("service scale --detach admin=2");
    t.deepEqual(
      hosts.map((host) => visit(host, 8002)),
      ["", "", ""],
    );
    t.deepEqual(
      [visit("host2", 8001), visit("host3", 8004), visit("host2", 8006)],
      ["3", fresh, running(cluster, "later")[0]!.id],
    );
    t.regex(
      oneLine(cluster.outcome(["recovery", "release", "db"]).stderr),
      /first run "tsctl volume pin rows --node host3"/,
    );
    t.regex(cluster.outcome(["node", "retire", "host3"]).stderr, /host3 has the newest copy of volume rows/);
    t.regex(
      cluster.outcome(["why", "fresh"]).stderr,
      /fresh cannot be diagnosed by name, because it has been on hold since/,
    );

    for (const host of ["host2", "host3"])
      t.deepEqual([routes.statuses(FRIEND, host), routes.statuses(STRANGER, host)], ["200 200", "401 403"], host);
    t.is(routes.statuses(STRANGER, "host1"), "503 503");
    t.like(cluster.outcome(routes.deployment("open")), { status: 1 });
    t.true(held().includes("site"));
    cluster.control(routes.deployment("guarded"));
    t.false(held().includes("site"));
    await routes.untilAll(FRIEND, "200 200");
    await routes.untilAll(STRANGER, "401 403");

    tsctl(
      problems()
        .find(({ subject }) => subject.name === "rows")!
        .command.replace("tsctl ", ""),
    );
    await cluster.until("db runs under the managers", () => running(cluster, "db")[0]?.node === "host3");
    await cluster.until("db answers on the manager", () => visit("host1", 8001) === "4");
    tsctl("service update --label-add tswarm.allow-from=192.0.2.1 admin");
    await cluster.until("admin has been scaled", () => running(cluster, "admin").length === 2);
    t.deepEqual(
      hosts.map((host) => visit(host, 8002)),
      ["", "", ""],
    );
    create("fresh", 8004, "--constraint node.hostname==host3");
    await cluster.until("the new service answers", () => visit("host2", 8004) === running(cluster, "fresh")[0]!.id);
    t.not(visit("host2", 8005), "");
    tsctl("recovery release trial");
    await cluster.until("the released service has stopped", () => visit("host2", 8005) === "");
    t.deepEqual([held(), running(cluster, "same")[0]!.id], [[], same]);
    stranger.stop();
    const seen = [...stranger.seen].sort();
    t.log(seen.join(", "));
    t.true(seen.includes("host1 vault 503"), "the stranger has tried the restored manager during the hold");
    t.deepEqual(
      seen.filter((line) => line.endsWith(" 200")),
      [],
    );
  });
});
