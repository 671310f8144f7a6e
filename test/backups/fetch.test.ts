/** Lists and fetches files from the backups of a real node, on the manager and with client certificates. */
import { execFileSync, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { STEADY_LEADER, withCluster } from "../cluster/with-cluster.js";

const TSCTL = [process.execPath, join(BUILD, "src/cli/tsctl.cjs")];
const FILL = `cd /mnt; [ -e big ] || { mkdir -p docs/deep; echo one >docs/note; chmod 4755 docs/note; ln -s /etc docs/link; mkfifo docs/pipe docs/deep/pipe
  echo odd >"docs/$(printf 'a\\033[2J\\377')"; head -c 40M /dev/urandom >big; sha256sum <big >sum; }; exec sleep 1000000`;

test("files are listed and fetched, by those who may, and a failure leaves nothing", async (t) => {
  const hosts = ["host1", "host2"];
  await withCluster(t, "bf", { hosts, managers: hosts, daemonArguments: STEADY_LEADER }, async (cluster) => {
    const at = (name: string) => join(cluster.directory, name);
    const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
    const refuses = (line: string, status: number, message: RegExp) => {
      const outcome = cluster.outcome(line.split(" "));
      t.is(outcome.status, status, line);
      t.regex(oneLine(outcome.stderr), message);
    };
    const out = at("out");
    const nas = at("nas");
    for (const folder of [out, nas]) mkdirSync(folder);
    writeFileSync(at("key"), randomBytes(32).toString("hex"));
    tsctl("secret create key", at("key"));
    tsctl("backup-target create nas --no-nightly --password-secret key --repository", nas);
    const mount = "--mount source=data,target=/mnt --constraint node.hostname==host2";
    tsctl(`service create --name db ${mount} --label tswarm.backup.live=true -- sh -c`, FILL);
    await until("the volume is filled", () => cluster.outcome(["exec", "db", "test", "-s", "/mnt/sum"]).status === 0);
    const first = tsctl("backup create data").trim();
    tsctl("exec db sh -c", "echo two >/mnt/docs/note");
    tsctl("backup create data");
    tsctl("service update --detach db --label-add", "tswarm.backup.dump=echo rows", "--label-rm", "tswarm.backup.live");
    const stamps = () => execFileSync("find", [join(nas, "volume-data"), "-printf", "%p %C@\\n"]).toString();
    const before = stamps();

    refuses("backup data", 2, /data is a volume, .*; to back up the volume, run "tsctl backup create data"/);
    refuses(`cluster client-certificate ls -o ${at("ls.pem")}`, 0, /warning: a certificate named "ls" was issued/);
    const inDirectory = ["env", "--chdir", cluster.directory, ...TSCTL, "-s", cluster.socket];
    const bare = cluster.run("host1", ["sh", "-c", '"$@" 2>&1', "sh", ...inDirectory, "backup", "status"]);
    t.regex(
      oneLine(bare),
      /warning: "status" is used as the name of a file.*"tsctl backup ls"\?\nBackup of host1 written/,
    );
    t.is(tsctl("backup files -q data"), "big\ndocs\nsum\n");
    const listed = tsctl("backup files data /docs/");
    t.regex(listed, /^-rwxr-xr-x +0:0 +4B .* docs\/note$/m);
    t.true(listed.includes("docs/a\\x1b[2J"));
    t.is(tsctl(`backup fetch --backup ${first} data docs/note -`), "one\n");
    refuses(`backup fetch data docs ${out}`, 0, /left out: 2\nwrote .*out\/docs \(8B\)/);
    t.deepEqual(readdirSync(join(out, "docs"), "latin1"), ["a\x1b[2J\xff", "deep", "link", "note"]);
    t.is(readFileSync(join(out, "docs/note"), "utf8"), "two\n");
    t.is(statSync(join(out, "docs/note")).mode & 0o7000, 0);
    t.true(lstatSync(join(out, "docs/link")).isSymbolicLink());
    refuses(`backup fetch --force data docs ${out}`, 1, /already exists: name another destination\n/);
    refuses(`backup fetch data sum ${out}/docs/note`, 1, /already exists.*--force/);
    tsctl(`backup fetch --force data sum ${out}/docs/note`);
    refuses(`backup fetch data mnt/sum ${out}`, 1, /has no "mnt\/sum"; a path begins at the top of the volume/);
    refuses(`backup fetch data ../repository ${out}`, 2, /must not contain "\.\."/);
    refuses(`backup fetch cluster state ${out}`, 1, /has no backup of volume cluster/);
    refuses(`backup fetch data sum ${out}/no/such`, 1, /cannot write .*: no such file or directory/);

    // The calls go through the manager that does not lead.
    const leader = await cluster.untilLeader();
    const remotely = (name: string, line: string) => {
      const address = cluster.remoteAddress(hosts.find((host) => host !== leader)!);
      const command = [...TSCTL, "-s", address, "--certificate", at(name), ...line.split(" ")];
      return cluster.run("host1", ["sh", "-c", '"$@" 2>&1; echo "status $?"', "sh", ...command]);
    };
    for (const [name, flags] of Object.entries({ full: [], reader: ["--read-only"], limited: ["--service", "db"] })) {
      tsctl(`cluster client-certificate ${name} --output ${at(name)}`, ...flags);
    }
    for (const name of ["reader", "limited"])
      t.regex(remotely(name, "backup files data"), /certificate.*\nstatus 1\n$/);
    const whole = remotely("full", `backup fetch data / ${out}`);
    t.regex(whole, /status 0\n$/);
    const sum = createHash("sha256").update(readFileSync(join(out, "data/big")));
    t.true(readFileSync(join(out, "docs/note"), "utf8").startsWith(sum.digest("hex")));
    t.is(stamps(), before);

    const dump = tsctl("backup create data").trim();
    t.is(tsctl(`backup fetch --backup ${dump} data dump -`), "rows\n");

    // Nothing reads this output, so the stream stands still until the daemon is gone.
    const fetchBig = ["backup", "fetch", "--backup", first, "data", "big"];
    const stalled = spawn(TSCTL[0]!, [TSCTL[1]!, "-s", cluster.socket, ...fetchBig, "-"]);
    t.teardown(() => void stalled.kill());
    await once(stalled.stdout, "readable");
    t.true(cluster.killManager(leader));
    stalled.stdout.resume();
    t.deepEqual(await once(stalled, "exit"), [1, null]);
    await cluster.untilLeader();

    const packs = execFileSync("find", [join(nas, "volume-data/data"), "-size", "+1M"]).toString();
    rmSync(packs.split("\n")[0]!);
    await until("the damage is reported", () => /damaged/.test(cluster.outcome([...fetchBig, out]).stderr), {
      limitMs: 120_000,
    });
    refuses(`backup fetch --backup ${first} data / ${out}/again`, 1, /is damaged/);
    t.false(existsSync(join(out, "big")));
    t.deepEqual(readdirSync(out), ["data", "docs"]);
  });
});
