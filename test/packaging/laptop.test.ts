/** Tests tsctl on a laptop without root and with the platform faked as macOS, against packaged managers that it reaches only through their sshd. */

import { execSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { AS_MACOS } from "./as-macos.js";
import { packageInstaller } from "./docker-host.js";
import { bootSshHosts, type Laptop, type SshHost } from "./ssh-hosts.js";

const install = packageInstaller();
const ALL = "ssh://root@host1,ssh://root@host2,ssh://root@host3";
/** The pattern does not match the shell that has it in its own command line. */
const RELAY = "'require..net...connect'";

interface Bed {
  readonly t: ExecutionContext;
  readonly laptop: Laptop;
  readonly hosts: readonly SshHost[];
}

test("tsctl works over SSH", async (t) => {
  t.timeout(600_000);
  const bed = { t, ...(await bootSshHosts(t, { hosts: 3, sudo: true })) };
  await formCluster(bed);
  for (const step of [useCommands, useDocker, logInAsUsers, answerQuestions, loseManagers]) {
    await step(bed);
    await untilNothingStays(bed);
  }
});

async function formCluster({ hosts, laptop }: Bed): Promise<void> {
  const [first, ...others] = hosts;
  await Promise.all(hosts.map(({ bed }) => install(bed)));
  await first!.bed.run(`tsctl init --advertise-addr ${first!.address}`);
  const token = (await first!.bed.run("tsctl join-token --quiet manager")).trim();
  for (const { bed } of others) await bed.run(`tsctl join --token ${token} ${first!.address}:2377`);
  writeFileSync(join(laptop.bed.shared, "macos.cjs"), AS_MACOS);
  await laptop.bed.run(`ip rule add ipproto tcp dport 2377 prohibit
    install -m 644 /bed/macos.cjs /opt; sed -i 's,exec node,& --require /opt/macos.cjs,' /usr/local/bin/tsctl`);
  await laptop.run(`tsctl context create shop -s ${ALL}; tsctl context use shop`);
}

async function untilNothingStays({ laptop, hosts }: Bed): Promise<void> {
  await laptop.bed.until("! pgrep -x ssh");
  // A host that was cut off notices the end of a connection only much later.
  for (const { bed } of hosts.slice(1)) await bed.until(`! pgrep -f ${RELAY}`);
}

/** Starts a script, and collects both of its outputs. */
function watch({ laptop, t }: Bed, script: string) {
  const child = laptop.start(script);
  const ended = once(child, "close").then(() => child.exitCode);
  let text = "";
  for (const stream of [child.stdout!, child.stderr!]) stream.on("data", (part) => (text += part));
  t.teardown(() => t.passed || t.log(script, text.slice(-300)));
  return {
    ended,
    /** Waits for a match in what is new since the previous one. */
    async expect(wanted: RegExp): Promise<string> {
      await until(`${script} prints ${wanted}`, () => wanted.test(text));
      const match = wanted.exec(text)!;
      text = text.slice(match.index + match[0].length);
      return match[0];
    },
    type: (keys: string) => child.stdin!.write(keys),
    interrupt: () => child.stdin!.write("\u0003"),
  };
}

function onTerminal(bed: Bed, command: string) {
  return watch(bed, `exec script --quiet --return --command 'exec ${command}' /dev/null`);
}

async function fails({ t, laptop }: Bed, script: string, line: RegExp, status = 1): Promise<void> {
  const outcome = await laptop.attempt(script);
  t.regex(oneLine(outcome.stderr), line, script);
  t.deepEqual([outcome.status, oneLine(outcome.stderr).trim().split("\n").length], [status, 1], script);
}

async function useCommands(bed: Bed): Promise<void> {
  const { t, laptop } = bed;
  await laptop.run(`tsctl service create --name web --runtime process --constraint node.hostname==host3 \\
    -- sh -c 'while :; do echo tick; sleep 0.2; done'`);
  t.regex(await laptop.run("tsctl service history web"), / me on host1 /);
  t.regex(await laptop.run("tsctl why web"), /web/);
  t.regex(await laptop.run("tsctl net check"), /\S/);
  t.regex(await laptop.run("tsctl info"), /Managers: +3/);
  t.regex(await laptop.run("TSWARM_HOST=ssh://root@host2:22 tsctl version"), /Socket: +ssh:\/\/root@host2:22\n/);
  await laptop.run("head -c 20M /dev/urandom >data; tsctl exec -i web cat <data >copy; cmp data copy");
  await laptop.run("tsctl cp data web:/tmp/data && tsctl cp web:/tmp/data back && cmp data back");
  await fails(bed, "tsctl port-forward web 80", /local port 80 needs root; choose another, as in 10080:80/);
  await laptop.run(`tsctl service create --name db --runtime process --constraint node.hostname==host3 \\
    -- /usr/lib/tswarm/bin/node -e 'require("http").createServer((_, out) => out.end("rows")).listen(80, "127.0.0.1")'`);
  const forward = onTerminal(bed, "tsctl port-forward db 8080:80");
  await forward.expect(/Forwarding 127\.0\.0\.1:8080 to port 80 of db\.1/);
  t.is(await laptop.run("curl --silent --retry 10 --retry-all-errors localhost:8080"), "rows");
  forward.interrupt();
  t.is(await forward.ended, 130);
  await laptop.run("tsctl service rm db");
  t.is((await laptop.attempt("tsctl exec web sh -c 'exit 7'")).status, 7);
  await fails(bed, "tsctl leave --force", /must be run on the host itself: log in with "ssh root@host1"/, 2);

  for (const signal of ["TERM", "KILL"]) {
    const logs = watch(bed, "echo $$; exec tsctl service logs --follow web");
    const pid = await logs.expect(/\d+/);
    await logs.expect(/tick/);
    await laptop.run(`kill -${signal} ${pid}`);
    await logs.ended;
  }

  const dashboard = onTerminal(bed, "tsctl dashboard");
  const link = await dashboard.expect(/http:\S+(?=\r)/);
  t.regex(await laptop.run(`curl --silent --fail --location '${link}'`), /<html/i);
  dashboard.interrupt();
  t.is(await dashboard.ended, 0);
}

async function useDocker(bed: Bed): Promise<void> {
  const { t, laptop } = bed;
  // Debian 12's docker is too old for the path of a socket.
  if ((await laptop.run("docker --version")).includes(" 20.10.")) {
    await fails(bed, "tsctl docker-context old", /install version 24 or later/);
  }
  copyFileSync(execSync("command -v docker", { encoding: "utf8" }).trim(), join(laptop.bed.shared, "docker"));
  await laptop.bed.run("install -D /bed/docker /opt/current/docker");
  const path = "PATH=/opt/current:$PATH";
  await laptop.run(`${path} tsctl docker-context shop`);
  t.is(await laptop.run(`${path} docker --context shop service ls --format '{{.Name}}'`), "web\n");
  await fails(bed, `${path} tsctl -s ssh://admin@host1 docker-context other`, /add the user to the group/);
}

async function logInAsUsers(bed: Bed): Promise<void> {
  const { t, laptop, hosts } = bed;
  await hosts[0]!.bed.run(`usermod --shell /usr/bin/fish admin; mkdir -p ~admin/.config/fish; chown -R admin ~admin
    echo 'echo Welcome; printf "no line feed" >&2' >~admin/.config/fish/config.fish`);
  const scale = "tsctl -s ssh://admin@host1 service update --detach --label-add by=$RANDOM web";
  await laptop.run(scale);
  await hosts[0]!.bed.run("echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin; echo admin:sesame | chpasswd");
  await fails(bed, scale, /sudo asks for a password; as root on the host, run "usermod -aG tswarm-manager admin"/);
  await hosts[1]!.bed.run("rm /etc/sudoers.d/admin; usermod -aG tswarm-manager admin");
  t.regex(await laptop.run("tsctl -s ssh://admin@host2 node ls"), /host3/);

  await fails(bed, "tsctl -s ssh://nosuch@host1 node ls", /^tsctl: nosuch@host1: the SSH login was refused/);
  await fails(bed, "tsctl -s ssh://root@host1:23 node ls", /^tsctl: root@host1:23: connection refused/);
  await fails(bed, "tsctl -s ssh://root@host1/run/other.sock node ls", /no manager runs on host1/);
  await laptop.run(
    `printf 'Host inner\\n HostName ${hosts[1]!.address}\\n User root\\n IdentityFile ~/.ssh/host2.key\\n ProxyJump root@host1\\n RequestTTY force\\n' >>.ssh/config`,
  );
  t.regex(await laptop.run("tsctl -s ssh://inner node ls"), /host3/);
}

async function answerQuestions(bed: Bed): Promise<void> {
  const { t, laptop } = bed;
  const command = "tsctl -s ssh://admin@host1 --timeout 10s node ls";
  await laptop.run("ssh-keygen -R host1");
  await fails(bed, command, /the host key is not known; to check and accept the key, run "ssh admin@host1"/);

  const interrupted = onTerminal(bed, command);
  await interrupted.expect(/Are you sure.*\? /);
  interrupted.interrupt();
  t.is(await interrupted.ended, 130);
  await untilNothingStays(bed);

  const mistyped = onTerminal(bed, command);
  await mistyped.expect(/Are you sure.*\? /);
  mistyped.type("yes\n");
  await mistyped.expect(/Password for sudo at admin@host1: /);
  mistyped.type("wrong\n");
  await mistyped.expect(/sudo did not accept the password/);
  t.is(await mistyped.ended, 1);

  const answered = onTerminal(bed, "tsctl -s ssh://admin@host1 exec -it web env PS1=ready: sh");
  await answered.expect(/Password for sudo/);
  answered.type("sesame\n");
  await answered.expect(/ready:/);
  answered.type("exit 5\n");
  t.is(await answered.ended, 5);
}

async function loseManagers(bed: Bed): Promise<void> {
  const { t, laptop } = bed;
  const [first, second] = bed.hosts.map((host) => host.bed);
  const passesOver = async (reason: string) => {
    const { status, stderr } = await laptop.attempt("tsctl service update --detach --label-add by=$RANDOM web");
    t.is(status, 0, stderr);
    t.regex(
      stderr,
      new RegExp(
        `^tsctl: continuing with the manager root@host2, because tsctl cannot use the host root@host1: ${reason}`,
      ),
    );
  };
  const change = "tsctl service update --detach --label-add at=$RANDOM web";

  const events = onTerminal(bed, "tsctl events --since 10m");
  await events.expect(/web/);
  await first!.run("ip link set eth0 down");
  await second!.until(change);
  await passesOver("no (answer|route)");
  await laptop.run("tsctl -s ssh://root@host2 network create later");
  await events.expect(/later/);
  events.interrupt();
  await events.ended;

  await first!.run(
    "ip rule add ipproto tcp dport 2377 prohibit; ip rule add ipproto tcp sport 2377 prohibit; ip link set eth0 up",
  );
  await first!.until("! tsctl node ls");
  await passesOver("its manager has no leader");
  await first!.run("ip rule del ipproto tcp dport 2377; ip rule del ipproto tcp sport 2377");
  await first!.until(change);

  await second!.run("tsctl node demote host1");
  await first!.until("tsctl info | grep 'Is Manager: *false'");
  await passesOver("no manager runs");
  await first!.run("systemctl stop tswarmd");
  await passesOver("no manager runs");
  await fails(bed, "tsctl -s ssh://root@host1,ssh://root@host2:23 node ls", /no manager answers; .*; .*refused/);
}
