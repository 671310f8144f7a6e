/** Tests commands in running tasks with real daemons and a real terminal, on another node than the manager that is called. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const CONTROL = resolve(import.meta.dirname, "../../src/cli/main.js");
const MEGABYTE = 1_000_000;

interface Outcome {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function outcomeOf(child: ChildProcess): Promise<Outcome> {
  let stdout = "";
  let stderr = "";
  child.stdout!.setEncoding("latin1").on("data", (text: string) => {
    stdout += text;
  });
  child.stderr!.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  return new Promise((done) => child.once("close", (status) => done({ status, stdout, stderr })));
}

/** Returns whether a `sleep` process with this argument runs on any host. */
const isSleeping = (seconds: number) =>
  execFileSync("ps", ["-eo", "args"], { encoding: "utf8" }).split("\n").includes(`sleep ${seconds}`);

const tsctl = (cluster: Cluster, host: string, ...args: readonly string[]) =>
  spawn(process.execPath, [CONTROL, "-s", cluster.socketOf(host), ...args], { stdio: ["pipe", "pipe", "pipe"] });

/** Runs tsctl with an empty standard input. */
function run(cluster: Cluster, host: string, ...args: readonly string[]): Promise<Outcome> {
  const child = tsctl(cluster, host, ...args);
  child.stdin.end();
  return outcomeOf(child);
}

/** Runs tsctl in a terminal and types into it. */
class Typist {
  text = "";
  readonly ended: Promise<number | null>;
  readonly #script: ChildProcess;

  constructor(cluster: Cluster, host: string, command: string) {
    const line = `tty; stty rows 33 cols 101; exec '${process.execPath}' '${CONTROL}' -s '${cluster.socketOf(host)}' ${command}`;
    this.#script = spawn("script", ["-qfec", line, "/dev/null"], { stdio: ["pipe", "pipe", "inherit"] });
    this.#script.stdout!.setEncoding("utf8").on("data", (text: string) => {
      this.text += text;
    });
    this.ended = new Promise((done) => this.#script.once("close", done));
  }

  type(keys: string): void {
    this.#script.stdin!.write(keys);
  }

  resize(rows: number, columns: number): void {
    const [terminal = ""] = /\/dev\/pts\/\d+/.exec(this.text) ?? [];
    execFileSync("stty", ["-F", terminal, "rows", String(rows), "cols", String(columns)]);
  }
}

test.serial(
  "exec reaches a task on any node through any manager: pipes, terminal, exit status and termination",
  async (t) => {
    const setting = {
      hosts: ["host1", "host2", "host3"],
      managers: ["host1", "host2"],
      daemonArguments: STEADY_LEADER,
    };
    await withCluster(t, "ac", setting, async (cluster) => {
      cluster.control([
        ...["service", "create", "--name", "web", "--constraint", "node.hostname==host3", "--user", "nobody"],
        ...["--env", "COLOUR=blue", "--limit-memory", "64M", "--", "sleep", "100000"],
      ]);
      await cluster.until("it runs", () => running(cluster, "web").length === 1);
      const leader = await cluster.untilLeader();
      const follower = setting.managers.find((name) => name !== leader)!;

      const script = "id -un; echo $COLOUR; cat; echo wrong >&2; exit 7";
      for (const host of [leader, follower]) {
        t.deepEqual(await run(cluster, host, "exec", "web.1", "sh", "-c", script), {
          status: 7,
          stdout: "nobody\nblue\n",
          stderr: "wrong\n",
        });
      }
      t.like(await run(cluster, follower, "exec", "web", "no-such"), {
        status: 127,
        stderr: "no-such: command not found\n",
      });

      const piped = tsctl(cluster, follower, "exec", "web", "md5sum");
      const sum = createHash("md5");
      const begunMs = performance.now();
      const result = outcomeOf(piped);
      for (let sent = 0; sent < 100; sent++) {
        const part = Buffer.alloc(MEGABYTE, `${sent}: some text, `);
        sum.update(part);
        if (!piped.stdin.write(part)) await new Promise((resolve) => piped.stdin.once("drain", resolve));
      }
      piped.stdin.end();
      t.deepEqual(await result, { status: 0, stdout: `${sum.digest("hex")}  -\n`, stderr: "" });
      t.log(`100 MB in ${((performance.now() - begunMs) / 1000).toFixed(1)} s`);
      const back = await run(cluster, follower, "exec", "web", "head", "-c", "3000000", "/dev/urandom");
      t.is(back.stdout.length, 3_000_000);

      const typist = new Typist(cluster, follower, "exec -e 'PS1=> ' web sh");
      await cluster.until("there is a prompt", () => typist.text.includes("> "));
      typist.type("stty size; tty\r");
      await cluster.until("the size is known", () => /\r\n33 101\r\n\/dev\/pts\/\d+\r\n/.test(typist.text));
      typist.resize(20, 70);
      typist.type("stty size\r");
      // The resize may arrive after the command that prints the size.
      await cluster.until("the new size is known", () => {
        if (typist.text.includes("\n20 70\r")) return true;
        typist.type("stty size\r");
        return false;
      });
      typist.type("sleep 9999\r");
      await cluster.until("it sleeps", () => isSleeping(9999));
      typist.type("\x03");
      typist.type("exit 9\r");
      t.is(await typist.ended, 9);

      const { stdout: table } = await run(cluster, follower, "task", "stats", "--no-stream");
      t.regex(table, /^web\.1 +host3 +[\d.]+ +[\d.]+[KM]iB \/ 64MiB +1 /m);

      const left = tsctl(cluster, follower, "exec", "web", "sleep", "9998");
      await cluster.until("it sleeps", () => isSleeping(9998));
      left.kill("SIGKILL");
      await cluster.until("it went with who asked for it", () => !isSleeping(9998));

      const cut = tsctl(cluster, follower, "exec", "web", "sh", "-c", "echo begun; exec sleep 9997");
      cut.stdin.end();
      const lost = outcomeOf(cut);
      let hasBegun = false;
      cut.stdout.once("data", () => {
        hasBegun = true;
      });
      await cluster.until("its output has arrived, and it sleeps", () => hasBegun && isSleeping(9997));
      await cluster.stopDaemon("host3", "SIGKILL");
      t.deepEqual(await lost, {
        status: 1,
        stdout: "begun\n",
        stderr: "tsctl: the command was aborted: node host3 disconnected during the request\n",
      });
      await cluster.startDaemon("host3");
      await cluster.until("nobody's command is ended", () => !isSleeping(9997));
      await cluster.until(
        "commands run again",
        async () => (await run(cluster, leader, "exec", "web", "true")).status === 0,
      );
    });
  },
);
