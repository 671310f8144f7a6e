/** Follows `tsctl why` after the restore of a backup that has an old password and a drain. */
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DAEMON } from "../../scripts/fabric/programs.js";
import type { WordedProblem } from "../../src/diagnosis/problem.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { running, withCluster } from "./with-cluster.js";

test("why ends a restored drain first, and leads to no deployment of a replaced password", async (t) => {
  const directory = temporaryDirectory(t);
  const setting = { hosts: ["host1", "host2"], daemonArguments: ["--engine-socket", "off"], timeoutMs: 180_000 };
  await withCluster(t, "ra", setting, async (cluster) => {
    const tsctl = (line: string): string => cluster.control(line.split(" "));
    const [file, key, backup] = ["compose.yaml", "key", "backup"].map((name) => join(directory, name)) as string[];
    const write = (host: string): void => {
      const deploy = { placement: { constraints: [`node.hostname==${host}`] } };
      const web = { "x-tswarm-process": true, command: "sleep 1000", environment: ["DB_PASSWORD=$PASSWORD"], deploy };
      writeFileSync(file!, JSON.stringify({ name: "shop", services: { web } }));
    };
    const up = `-f ${file} up --verify 0s`;
    const commands = (): string =>
      (JSON.parse(cluster.outcome(["why", "--format", "json"]).stdout || "[]") as readonly WordedProblem[])
        .flatMap(({ kind, command }) => (kind === "drain-restored" || kind === "held-after-recovery" ? command : []))
        .join("; ");
    const untilAdvised = (wanted: string) => cluster.until(`why advises "${wanted}"`, () => commands() === wanted);

    tsctl("env set -p shop PASSWORD=old");
    tsctl("node update --availability drain host2");
    write("host1");
    tsctl(up);
    tsctl(`backup --key-file ${key} ${backup}`);

    tsctl("node update --availability active host2");
    tsctl("env set -p shop PASSWORD=new");
    write("host2");
    tsctl(up);

    cluster.killManager("host1");
    await cluster.stopDaemon("host1", "SIGKILL");
    cluster.leave("host1");
    const stateDir = cluster.stateDir("host1");
    rmSync(stateDir, { recursive: true, force: true });
    const restore = [DAEMON, "restore", "-d", stateDir, "--key-file", key!, backup!];
    const [program, ...args] = cluster.engines.command(cluster.host("host1"), restore);
    t.like(spawnSync(program!, args, { encoding: "utf8" }), { status: 0, stderr: "" });
    await cluster.startDaemon("host1", "--force-new-cluster");

    await untilAdvised("tsctl node update --availability active host2; tsctl env ls -p shop");
    tsctl("node update --availability active host2");
    const refused = cluster.outcome(up.split(" "));
    t.is(refused.status, 1);
    t.regex(oneLine(refused.stderr), /newer value of DB_PASSWORD/);
    tsctl("env set -p shop PASSWORD=new");
    await untilAdvised("tsctl up -p shop");
    tsctl(up);
    await untilAdvised("");
    await cluster.until("the task runs on host2", () => running(cluster, "shop_web")[0]?.node === "host2");
    t.regex(tsctl("service inspect shop_web"), /DB_PASSWORD=new/);
  });
});
