/** Tests the package under a real systemd while libraries are replaced, with Debian's needrestart and with restarts of units by hand. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { FindingJson } from "../../src/cli/doctor/json.js";
import { PROJECT } from "../sources.js";
import { releasedPackage } from "../systems/released.js";
import { packageInstaller } from "./docker-host.js";
import { replaceLibrary } from "./replace-library.js";
import { BED_ADDRESS, SystemdBed } from "./systemd-bed.js";

const install = packageInstaller();

const SERVER = 'require("http").createServer((q, r) => r.end("shop")).listen(8000)';
/** Records each start in a file of its name. Like a well-behaved program, it exits with status 0 when it is told to stop. */
const WORKER = 'echo started >>"/bed/$1"; trap "exit 0" TERM; while :; do sleep 1000 & wait; done';
const CREATE = "tsctl service create --quiet --detach --restart-delay 1s";
const UNITS = "systemctl show --property=Id,InvocationID 'tswarm*.service' | grep . | sort";
const OLD_PROXY_FILES = "for pid in $(pgrep -u tswarm-proxy); do grep '[.]so.*(deleted)' /proc/$pid/maps || :; done";
const REFUSAL = "this unit cannot be restarted with systemctl";

const unitOf = (service: string) => `"tswarm-*-$(tsctl service ps --quiet --no-trunc ${service} | head -1).service"`;

/** Makes a cluster with the service `vault`, which has a secret, and the job `once`. */
async function startTasks(bed: SystemdBed): Promise<void> {
  writeFileSync(join(bed.shared, "worker"), WORKER);
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}; echo 1234 | tsctl secret create pin -
    ${CREATE} --name vault --secret pin -- sh /bed/worker vault
    ${CREATE} --name once --mode replicated-job --restart-condition none -- sh /bed/worker once`);
  await bed.until(
    "tsctl service ps vault | grep 'Running *Running' && tsctl service ps once | grep 'Complete *Running'",
  );
}

/** Routes http://shop.test to a service. The bed reaches no other host, and this names no real CA either. */
async function startProxy(bed: SystemdBed): Promise<void> {
  const labels = ["host=shop.test", "port=8000", "certificate=none"].map((one) => `--label tswarm.http.${one}`);
  await bed.run(`tsctl ingress enable --email ops@shop.test --acme-directory https://127.0.0.1:14000/dir
    ${CREATE} --name shop ${labels.join(" ")} -- node -e '${SERVER}'; echo '${BED_ADDRESS} shop.test' >>/etc/hosts`);
  await bed.until("curl -sf --max-time 5 http://shop.test");
}

async function outdated(bed: SystemdBed): Promise<readonly FindingJson[]> {
  const { restarts } = JSON.parse(await bed.run("tsctl doctor --format json || :")) as {
    restarts: readonly FindingJson[];
  };
  return restarts.filter(({ state }) => state !== "pass").sort((a, b) => a.name.localeCompare(b.name));
}

/** Checks that a restart of a unit has failed the task, and has not run its command again. */
async function checkFailed(t: ExecutionContext, bed: SystemdBed, service: string, starts: number): Promise<void> {
  const said = await bed.until(`tsctl service ps --no-trunc ${service} | grep Failed`);
  t.regex(said, /non-zero exit \(143\): somebody stopped its unit/);
  if (starts > 1) await bed.until(`tsctl service ps ${service} | grep 'Running *Running'`);
  t.is(await bed.until(`[ $(wc -l </bed/${service}) -ge ${starts} ] && wc -l </bed/${service}`), `${starts}\n`);
}

test.serial("needrestart restarts nothing of tswarm, and doctor says how to restart it", async (t) => {
  t.timeout(600_000);
  const bed = await SystemdBed.boot(t);
  await install(bed);
  await startTasks(bed);
  await startProxy(bed);
  await bed.run(`tsctl cluster update --autolock; tsctl unlock-key --quiet >/root/key
    cp -r ${PROJECT}/build/needrestart/* /; systemd-run --unit=bystander sleep 1000`);
  t.deepEqual(await outdated(bed), []);

  const before = await bed.run(UNITS);
  const said = await bed.run(`${replaceLibrary("libc.so.6")}; needrestart -r a -l -u NeedRestart::UI::stdio 2>&1`);
  const [restarted = "", deferred = ""] = said.split("Service restarts being deferred:");
  t.regex(restarted, /systemctl restart .*bystander\.service/);
  t.notRegex(restarted, /tswarm/);
  for (const unit of [/tswarmd\.service/, /tswarm-manager\.service/, /tswarmd-resolvers-/, /tswarm-\w{8}-\w{25}\./]) {
    t.regex(deferred, unit);
  }
  t.is(await bed.run(UNITS), before);
  t.is(await bed.run("cat /bed/vault /bed/once"), "started\nstarted\n");
  t.regex(await bed.run("tsctl node ls"), /Leader/, "the manager is not locked");

  await bed.until(`[ -z "$(${OLD_PROXY_FILES})" ]`);
  const findings = await outdated(bed);
  t.deepEqual(
    findings.map(({ name, reason }) => `${name}: ${reason}`),
    ["keeper of DNS sockets", "manager", "service once", "service shop", "service vault", "tswarmd"].map(
      (name) => `${name}: still uses the old libc.so.6`,
    ),
  );
  for (const { remedy } of findings.filter(({ name }) => name !== "service once")) {
    await bed.run(/"(.*?)"/.exec(remedy)?.[1] ?? remedy);
    if (remedy.includes("unlock")) await bed.until("tsctl unlock </root/key && tsctl node ls");
  }
  await bed.until("systemctl is-active 'tswarmd-resolvers-*'");
  t.like(await outdated(bed), { length: 1, 0: { name: "service once" } });
});

test.serial("the proxy loads a new OpenSSL without losing a request, and outlives a broken one", async (t) => {
  t.timeout(600_000);
  const bed = await SystemdBed.boot(t);
  await install(bed);
  await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}`);
  await startProxy(bed);
  const ask = "curl -s --max-time 30 -o /dev/null -w '%{http_code}\\n' 'http://shop.test/[1-20]'";
  writeFileSync(join(bed.shared, "load"), `while [ ! -e /bed/enough ]; do ${ask}; done >/bed/answers`);
  await bed.run("systemd-run --unit=load sh /bed/load");

  await bed.run(replaceLibrary("libssl.so.3"));
  await bed.until("journalctl -u tswarmd | grep 'reloaded the HTTPS proxy, to use .*libssl.so.3'");
  await bed.until(`[ -z "$(${OLD_PROXY_FILES})" ]`);

  // Of the programs on this host, only HAProxy needs Lua.
  const lua = (await bed.run("readlink -f $(ldd /usr/sbin/haproxy | grep -o '/.*liblua[^ ]*')")).trim();
  await bed.run(`cp ${lua} /root/lua; echo damaged >/root/new; mv /root/new ${lua}`);
  await bed.until("journalctl -u tswarmd | grep 'the HTTPS proxy keeps its old HAProxy and libraries: .*liblua'");
  t.like(await outdated(bed), [{ name: "HTTPS proxy", state: "warn" }]);
  await bed.run(`mv /root/lua ${lua}`);
  await bed.until(`[ -z "$(${OLD_PROXY_FILES})" ]`);

  await bed.until("touch /bed/enough; ! systemctl is-active load");
  t.is(await bed.run("sort -u /bed/answers"), "200\n");
  t.is(await bed.run("journalctl -u tswarmd | grep -cE '(started|reloaded) the HTTPS proxy'"), "3\n");
});

test.serial("a task whose unit is restarted fails, and only the cluster starts another", async (t) => {
  t.timeout(600_000);
  const bed = await SystemdBed.boot(t);
  await install(bed);
  await startTasks(bed);
  // Without an agent, nothing but the unit itself can refuse.
  await bed.run("systemctl stop tswarmd");
  for (const service of ["vault", "once"])
    await t.throwsAsync(bed.run(`systemctl restart ${unitOf(service)}`), { code: 1 });
  await bed.until(`[ $(journalctl | grep -c '${REFUSAL}') = 2 ]`);
  await bed.run("systemctl start tswarmd");
  await checkFailed(t, bed, "vault", 2);
  await checkFailed(t, bed, "once", 1);

  await bed.run(`${CREATE} --name watched --restart-condition none -- sh /bed/worker watched`);
  await bed.until("tsctl service ps watched | grep 'Running *Running'");
  await t.throwsAsync(bed.run(`systemctl restart ${unitOf("watched")}`), { code: 1 });
  await checkFailed(t, bed, "watched", 1);
});

test.serial("an upgrade protects the units of an earlier release, and ends what they have suffered", async (t) => {
  t.timeout(1_200_000);
  const released = releasedPackage();
  const bed = await SystemdBed.boot(t);
  await bed.run(`dpkg --install ${released}`);
  await startTasks(bed);
  await startProxy(bed);
  // The script of a unit that 0.2.0 has started has no first line that refuses a second start. That start waits for its secret, and counts as running.
  await bed.run(`vault=${unitOf("vault")}; systemctl stop tswarmd
    sed -i '1 { /${REFUSAL}/d }' $(find /run/tswarm /var/lib/swarmd -name unit-script); systemctl restart $vault`);
  await bed.run(replaceLibrary("libssl.so.3"));
  t.is(await bed.run("cat /bed/vault"), "started\n");

  await install(bed);
  await bed.run("systemctl start tswarmd");
  await checkFailed(t, bed, "vault", 2);
  await bed.until(`[ -z "$(${OLD_PROXY_FILES})" ]`);
  await bed.run("tsctl service ps once | grep 'Complete *Running'; systemctl stop tswarmd");
  await t.throwsAsync(bed.run(`systemctl restart ${unitOf("once")}`), { code: 1 });
  await bed.run("systemctl start tswarmd");
  await checkFailed(t, bed, "once", 1);
});
