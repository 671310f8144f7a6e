/** Tests the package under a real systemd: installed, used, upgraded while a task runs, and purged. */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import test from "ava";
import { WITHOUT_NETWORK } from "../../scripts/fabric/engine.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { buildPackage } from "../../scripts/package/build-package.js";
import { countLookUps, LOOK_UPS } from "../cluster/look-ups.js";
import { checkContents } from "./package-contents.js";
import { BED_ADDRESS, SystemdBed } from "./systemd-bed.js";

const SERVER = `require("http").createServer((q, r) => r.end(process.env.TASK + "\\n")).listen(80)`;
/** A script that lists everything that the package could have left on the machine, except for logs and caches. */
const TRACES = [
  "find /written \\( -path /written/var/log -o -path /written/var/cache -o -path /written/root \\) -prune -o -printf '%y /%P\\n'",
  "find /run -maxdepth 1",
  "ip -o link | cut -d: -f2 | cut -d@ -f1",
  "nft list ruleset",
  "getent passwd",
  "getent group",
  "grep -E 'tsw|netns' /proc/mounts || :",
].join("\n");

/** Returns whether a line names a file that the host already has, which the overlay shows as new once it is modified. Other lines cover its contents. */
function isOfThisMachine(line: string): boolean {
  return /^[fdl] \//.test(line) && existsSync(line.slice(2));
}

const work = mkdtempSync(join(tmpdir(), "tswarm-lifecycle-"));
/** The package that all tests start with, built once. */
const built = { path: "" };

test.before(() => {
  const between = join(work, "between");
  built.path = buildPackage({ work: between, output: join(work, "first"), revision: "1", compression: "none" });
  rmSync(between, { recursive: true });
});
test.after.always(() => rmSync(work, { recursive: true, force: true }));

test.serial("it is a Debian package with all that it should hold", (t) => checkContents(t, built.path, work));

/** Repacks the package with another revision, which is all that a rebuild would change. */
function revise(revision: string, folder: string): string {
  const root = join(work, revision);
  execFileSync("dpkg-deb", ["--raw-extract", built.path, root]);
  const control = join(root, "DEBIAN/control");
  writeFileSync(control, readFileSync(control, "utf8").replace(/^(Version: .*-)1$/m, `$1${revision}`));
  const path = join(folder, `revision-${revision}.deb`);
  execFileSync("dpkg-deb", ["--root-owner-group", "-Znone", "--build", root, path], { stdio: "ignore" });
  return path;
}

const install = (path: string) => `dpkg --install /bed/${basename(path)}`;

const UP = "systemctl is-active tswarmd.service";

test.serial("installed, removed, stopped, reset; used, upgraded while a task runs, purged", async (t) => {
  const bed = await SystemdBed.boot(t);
  const first = join(bed.shared, basename(built.path));
  copyFileSync(built.path, first);
  await bed.run("useradd helper");
  const before = (await bed.run(TRACES)).split("\n");

  await bed.run(install(first));
  t.regex(await bed.run("tswarmd --version"), /^\d+\.\d+\.\d+/);
  t.regex(await bed.run("tsctl --help"), /service/);
  t.is(await bed.run("systemctl is-enabled tswarmd.service tswarm-manager.path"), "enabled\nenabled\n");
  await bed.until(UP);
  t.is(await bed.run("systemctl is-active tswarm-manager.service || :"), "inactive\n", "the node manages nothing yet");

  // Try what administrators commonly do to a node.
  await bed.run("dpkg --remove tswarm");
  t.is(await bed.run(`${UP} || :`), "inactive\n");
  await bed.run(install(first));
  await bed.until(`${UP} && systemctl is-active tswarm-manager.path`);
  await bed.run("systemctl stop tswarmd.service");
  await bed.run(install(first));
  t.is(await bed.run(`${UP} || :`), "inactive\n", "an upgrade starts nothing that a person has stopped");
  // The daemon must start with a stale lock that names an unrelated pid, and after its state folder has been removed.
  await bed.run(
    "mkdir -p /var/lib/swarmd; echo '1 99@pid:[4026531836]' >/var/lib/swarmd/tswarmd.pid; systemctl start tswarmd.service",
  );
  await bed.until(UP);
  await bed.run("systemctl stop tswarmd.service; rm -rf /var/lib/swarmd; systemctl start tswarmd.service");
  await bed.until(UP);

  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}`);
  await bed.until("systemctl is-active tswarm-manager.service");
  t.is(
    await bed.run("ps -o user= -p $(systemctl show -p MainPID --value tswarm-manager.service)"),
    "tswarm-manager\n",
    "the manager is nobody's root",
  );
  await bed.run("usermod --append --groups tswarm-manager helper");
  t.regex(await bed.run("runuser -u helper -- tsctl info"), /active/);
  t.regex(await bed.run("runuser -u helper -- tsctl node ls"), /Ready/);
  await t.throwsAsync(bed.run("runuser -u helper -- tsctl leave --force"), { message: /denied|permission/i });

  const create = ["tsctl service create --runtime process --name web --publish 8080:80 --env TASK={{.Task.ID}}"];
  await bed.run(`${create} -- node -e '${SERVER}'`);
  const ask = `curl --silent --fail --max-time 5 http://${BED_ADDRESS}:8080`;
  const answer = await bed.until(ask);
  const unit = (await bed.run("systemctl list-units --plain --no-legend 'tswarm-*-*.service'")).split(" ")[0]!;
  t.true(unit.endsWith(`${answer.trim()}.service`), `${unit} is the unit of task ${answer}`);
  const task = (await bed.run("pgrep --full --oldest '^node -e'")).trim();

  // systemd's sandbox applies to the daemon but not to the task.
  const sandbox = (pid: string) => bed.run(`grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/${pid}/status`);
  const daemon = (await bed.run("systemctl show -p MainPID --value tswarmd.service")).trim();
  t.is(await sandbox(daemon), "CapBnd:\t000000000024342b\nNoNewPrivs:\t1\nSeccomp:\t2\n");
  t.is(await sandbox(task), "CapBnd:\t00000000a80425fb\nNoNewPrivs:\t0\nSeccomp:\t0\n");
  t.true((await bed.run("ip netns list")).includes(answer.trim()), "the host sees the task's namespace");

  // Commands executed in the task also run outside the daemon's sandbox, on a terminal that both can access.
  const look = "grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status";
  t.is(await bed.run(`echo | tsctl exec web sh -c "${look}; cat"`), `${await sandbox(task)}\n`);
  t.regex(await bed.run('script -qec "tsctl exec web tty" /dev/null </dev/null'), /\/dev\/pts\/\d+/);
  t.regex(await bed.run("tsctl task top web"), /^root +\d+ .* node -e /m);

  // Tasks survive a daemon that is killed.
  await bed.run(`kill -KILL ${daemon}`);
  await bed.until(
    `[ "$(systemctl show -p MainPID --value tswarmd.service)" != ${daemon} ] && systemctl is-active tswarmd.service`,
  );
  t.is(await bed.until(ask), answer);
  t.is((await bed.run("pgrep --full --oldest '^node -e'")).trim(), task);

  await bed.run(install(revise("2", bed.shared)));
  t.regex(await bed.run("dpkg-query --show tswarm"), /-2\n$/);
  await bed.until("systemctl is-active tswarmd.service && tsctl node ls | grep -q Ready");
  t.is((await bed.run("pgrep --full --oldest '^node -e'")).trim(), task, "the same process as before the upgrade");
  t.is(await bed.until(ask), answer);
  t.regex(await bed.until(`tsctl service ps web | grep ${answer.trim().slice(0, 12)} | grep Running`), /web\.1/);

  const journal = (unit: string) =>
    bed.run(`journalctl --unit=${unit} --output=json --output-fields=MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,_PID`);
  for (const [unit, name] of [
    ["tswarmd", "tswarmd"],
    ["tswarm-manager", "tswarm-manager"],
  ] as const) {
    const entries = (await journal(unit))
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line) as Record<string, string>)
      .filter((entry) => entry.SYSLOG_IDENTIFIER !== "systemd");
    t.true(entries.length > 0, unit);
    t.deepEqual([...new Set(entries.map((entry) => entry.SYSLOG_IDENTIFIER))], [name]);
    t.deepEqual(
      entries.filter(({ MESSAGE: text = "" }) => /^\d{4}-|^</.test(text)),
      [],
      "the journal has times and priorities of its own",
    );
  }

  await bed.run("dpkg --purge tswarm");
  t.is(await bed.run("systemctl list-units --all --plain --no-legend 'tswarm*'"), "");
  t.is(await bed.run(`[ ! -e /proc/${task} ] && echo gone`), "gone\n");
  const known = new Set(before);
  const after = (await bed.run(TRACES)).split("\n");
  t.deepEqual(
    after.filter((line) => !known.has(line) && !isOfThisMachine(line)),
    [],
    "nothing is left",
  );
  const kept = new Set(after);
  t.deepEqual(
    before.filter((line) => !kept.has(line)),
    [],
    "nothing of anybody else's is gone",
  );
});

test.serial("no look-up of a task fails while the daemon is restarted ten times, and killed twice", async (t) => {
  const bed = await SystemdBed.boot(t);
  copyFileSync(built.path, join(bed.shared, basename(built.path)));
  writeFileSync(join(bed.shared, "look-ups"), LOOK_UPS);
  await bed.run(install(built.path));
  await bed.until(UP);
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}; tsctl network create shop`);
  await bed.run("tsctl service create --runtime process --name web --network shop -- sleep 1000");
  const inTask = `nsenter --net --mount --target ${(await bed.until("pgrep --full '^sleep 1000'")).trim()}`;
  const [address] = (await bed.until(`${inTask} getent ahostsv4 web`)).split(" ");
  await bed.until("systemctl is-active 'tswarmd-resolvers-*'");
  const lookUps = bed.run(`${inTask} bash /bed/look-ups web ${address} /bed/stop >/bed/results`);
  const counts = async () => countLookUps(await bed.run("cat /bed/results"));
  const daemon = "$(systemctl show -p MainPID --value tswarmd.service)";
  for (let restart = 0; restart < 12; restart++) {
    if (restart === 10) t.deepEqual((await counts()).failed, []);
    const before = (await bed.run(`echo ${daemon}`)).trim();
    await bed.run(restart < 10 ? "systemctl restart tswarmd.service" : `kill -KILL ${before}`);
    await bed.until(`[ ${daemon} != ${before} ] && ${UP}`);
    const { rounds } = await counts();
    await until("every resolver has asked again", async () => (await counts()).rounds > rounds + 3);
  }
  await bed.run("touch /bed/stop");
  await lookUps;
  const { total, failed, failedDespiteRetry, longestMs } = await counts();
  t.log(`${failed.length} of ${total} look-ups failed, the longest took ${longestMs} ms`);
  t.deepEqual(failedDespiteRetry, []);
  await bed.run("dpkg --remove tswarm");
  t.is(await bed.run("systemctl list-units --all --plain --no-legend 'tswarmd-*'"), "");
  t.notRegex(await bed.run("journalctl --priority=warning"), /resolvers|DNS queries|left-over process \d+ \(node\)/);
});

test.serial("mounted sockets and attached containers work after a restart, an upgrade and a late start", async (t) => {
  const bed = await SystemdBed.boot(t);
  copyFileSync(built.path, join(bed.shared, basename(built.path)));
  writeFileSync(join(bed.shared, "image.tar"), makeImage({ tags: ["bed:1"], config: { StopSignal: "SIGKILL" } }));
  const engine = { ...WITHOUT_NETWORK, "data-root": "/tmp/docker" };
  await bed.run(`mkdir -p /etc/docker; echo '${JSON.stringify(engine)}' >/etc/docker/daemon.json`);
  await bed.run(`${install(built.path)}; systemctl start docker.service; docker load --input /bed/image.tar`);
  await bed.until(UP);
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}`);
  const mount = "--mount type=bind,source=/var/run/docker.sock,target=/socket";
  await bed.run(`tsctl service create --name task --image bed:1 --no-resolve-image --user 1000 ${mount} -- sleep 1000`);
  const run = "docker run --detach --network none --volume /run/tswarm/docker.sock:/socket:ro";
  await bed.run(`${run} --name plain bed:1 sleep 1000`);
  const socketOf = async (name: string) =>
    `/proc/${(await bed.run(`docker inspect --format {{.State.Pid}} $(docker ps -qf name=${name})`)).trim()}/root/socket`;
  const sockets = [await socketOf("task"), await socketOf("plain")];
  const docker = "docker --host unix:///run/tswarm/docker.sock";
  await bed.run(`${docker} network create --driver overlay --attachable shop; ${docker} network create --internal app`);
  await bed.run(`${docker} run --detach --name desk --network shop bed:1 sleep 1000`);
  await bed.run(
    `${docker} run --detach --name till --network app bed:1 sleep 1000; ${docker} network connect shop till`,
  );
  const rights = (path: string) => bed.run(`stat --format '%U %G %a' ${path}`);
  const check = async () => {
    for (const socket of sockets) {
      t.regex(await bed.until(`curl -sSf --unix-socket ${socket} http://docker/services`), /"Name":"task"/);
    }
    t.regex(await bed.until("docker exec desk ping -c 1 till"), /1 packets received/);
    t.regex(await bed.until("docker exec till ping -c 1 desk"), /1 packets received/);
    t.is(await rights(sockets[0]!), await rights("/run/docker.sock"));
  };
  await check();
  await bed.run("systemctl restart tswarmd.service");
  await check();
  await bed.run(install(revise("9", bed.shared)));
  await check();

  // At a start of the host, the engine may come first.
  await bed.run(
    "systemctl stop tswarmd.service; rm /run/tswarm/docker.sock; systemd-tmpfiles --create --boot tswarm.conf",
  );
  await bed.run(`${run} --name early bed:1 sleep 1000`);
  sockets.push(await socketOf("early"));
  await bed.run("systemctl start tswarmd.service");
  await check();
});

/**
 * A task that needs 12 seconds to end, more than the default grace period. It says what reaches it and its child, and whether the agent still
 * resolves names by then.
 */
const SLOW_TO_END = `
(trap 'echo child signalled >>$1' TERM USR1; while :; do sleep 1 & wait; done) &
trap 'echo wrong signal >>$1' TERM
trap 'sleep 12; if $2 $3 >/dev/null; then echo resolved >>$1; fi; echo ended >>$1; exit 0' USR1
echo up >$1
while :; do sleep 1 & wait $!; done
`;

test.serial("a host that shuts down gives processes and containers their stop signals and grace periods", async (t) => {
  const bed = await SystemdBed.boot(t);
  copyFileSync(built.path, join(bed.shared, basename(built.path)));
  writeFileSync(join(bed.shared, "slow.sh"), SLOW_TO_END);
  writeFileSync(join(bed.shared, "image.tar"), makeImage({ tags: ["bed:1"] }));
  // With live-restore the engine itself stops no container.
  const engine = { ...WITHOUT_NETWORK, "live-restore": true, "data-root": "/tmp/docker" };
  await bed.run(`mkdir -p /etc/docker; echo '${JSON.stringify(engine)}' >/etc/docker/daemon.json`);
  await bed.run(`${install(built.path)}; systemctl start docker.service`);
  await bed.run("curl -sSf --unix-socket /run/docker.sock -X POST -T /bed/image.tar http://localhost/images/load");
  await bed.until(UP);
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}; tsctl network create net`);
  const create = "tsctl service create --network net --stop-signal USR1 --stop-grace-period 10m";
  const image = "--image bed:1 --pull never --no-resolve-image --mount type=bind,source=/bed,target=/bed";
  await bed.run(`${create} --name process -- sh /bed/slow.sh /bed/process 'getent hosts' tasks.process`);
  await bed.run(
    `${create} --name container ${image} -- sh /bed/slow.sh /bed/container 'nslookup -type=a' tasks.container.`,
  );
  await bed.until("[ -s /bed/process ] && [ -s /bed/container ]");

  // A task that ignores its signal is killed, and one that systemd has stopped has not completed its work.
  for (const [name, action, exit] of [
    ["deaf", "", 137],
    ["obedient", "exit 0", 143],
  ] as const) {
    const command = `sh -c 'trap "${action}" TERM; touch /bed/${name}; while :; do sleep 1 & wait; done'`;
    await bed.run(`tsctl service create --name ${name} --stop-grace-period 1s --restart-condition none -- ${command}`);
    await bed.until(`[ -e /bed/${name} ]`);
    await bed.run(`systemctl stop "tswarm-*-$(tsctl service ps --quiet --no-trunc ${name}).service"`);
    const said = await bed.until(`tsctl service ps --no-trunc ${name} | grep Failed`);
    t.true(said.includes(`non-zero exit (${exit}): somebody stopped its unit`), said);
  }

  await bed.run("systemctl restart tswarm-shutdown.service");
  t.is(await bed.run("cat /bed/process /bed/container"), "up\nup\n");
  await bed.shutDown();
  for (const name of ["process", "container"]) {
    t.is(readFileSync(join(bed.shared, name), "utf8"), "up\nresolved\nended\n", name);
  }
});
