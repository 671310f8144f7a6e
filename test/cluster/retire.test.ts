/** Tests the removal of a running host with one command, and what the history records of access, with real daemons. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const TSCTL = resolve(import.meta.dirname, "../../src/cli/main.js");
const HOSTS = ["host1", "host2", "host3"];

test("one command moves a manager's volume, demotes it, lets it leave and drops it from the context", async (t) => {
  await withCluster(t, "rt", { hosts: HOSTS, managers: HOSTS, daemonArguments: STEADY_LEADER }, async (cluster) => {
    const control = (line: string, host = "host1") => cluster.control(line.split(" "), host);
    const script = "[ -e /mnt/rows ] || echo $$-written >/mnt/rows; exec sleep 1000000";
    const create = "service create --name db --constraint node.hostname==host3 --mount source=data,target=/mnt";
    cluster.control([...create.split(" "), "--", "sh", "-c", script]);
    await cluster.until("the row is written", () => control("exec db ls /mnt") === "rows\n");
    const rows = control("exec db cat /mnt/rows", "host2");

    t.throws(() => control("node retire host3"), { message: /cannot run service db .*Nothing was changed/s });
    control("service update --constraint-rm node.hostname==host3 db");
    t.throws(() => control("node retire host3", "host3"), { message: /only through host3\s+Connect to another/ });
    control("node retire --dry-run host3");
    t.regex(control("node ls"), /host3 +Ready +Active +Reachable/);

    const folder = join(cluster.directory, "config");
    const file = join(folder, "contexts.json");
    const id = control("node inspect --format {{.ID}} host3").trim();
    const shop = {
      socket: "ssh://host3",
      fallbacks: ["ssh://host1"],
      nodes: { [id]: "ssh://host3", a: "ssh://host1" },
    };
    mkdirSync(folder);
    writeFileSync(file, JSON.stringify({ current: "", contexts: { shop } }));
    const words = [TSCTL, "-s", cluster.socketOf("host1"), "node", "retire", "host3"];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, words, { env: { TSWARM_CONFIG: folder } });
    t.is(stdout, "host3\n");
    t.log(stderr);
    t.regex(stderr, /volume data moves to (host\d);.*volume data is now on node \1/s);
    t.regex(stderr, /2 managers are left/);
    t.notRegex(control("node ls"), /host3/);
    t.deepEqual(JSON.parse(readFileSync(file, "utf8")).contexts.shop, {
      socket: "ssh://host1",
      fallbacks: [],
      nodes: { a: "ssh://host1" },
    });
    await cluster.until("the service runs elsewhere", () => running(cluster, "db").length === 1);
    t.is(control("exec db cat /mnt/rows"), rows);
    await cluster.until("the host has left", () => /inactive/i.test(control("info", "host3")));

    control("join-token --quiet manager", "host2");
    control("volume create --node host2 junk");
    control("volume rm junk");
    t.throws(() => control("volume rm --force data"), { message: /in use/ });
    const events = control("events --until 0s").split("\n");
    const accesses = events.filter((line) => line.includes("access=true"));
    t.regex(accesses.join("\n"), /task exec .*author=root on host2, message=exec opened in task db\.1 on host3/);
    t.regex(accesses.at(-2)!, /cluster read .*author=root on host2, message=the manager join token was read/);
    t.regex(accesses.at(-1)!, /volume destroy junk .*author=root on host1, .*was deleted from host2 with its data/);
    t.notRegex(accesses.join("\n"), /\/mnt|SWMTKN/);
  });
});
