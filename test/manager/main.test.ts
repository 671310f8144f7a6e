/** The manager as a process. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { Metadata } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { MANAGER } from "../../scripts/fabric/programs.js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  HealthService,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../../src/api/generated/docker/swarmkit/v1/health.js";
import { ManagerClient } from "../../src/daemon/manager/manager-client.js";
import { logLevelFile } from "../../src/log/level.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { nodeId } from "./test-cluster.js";

interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface Run {
  readonly child: ChildProcess;
  readonly ready: Promise<string>;
  readonly ended: Promise<Outcome>;
}

function run(t: ExecutionContext, args: readonly string[], stdin: "pipe" | "ignore" = "pipe"): Run {
  const child = spawn(process.execPath, [MANAGER, ...args], { stdio: [stdin, "pipe", "pipe"] });
  t.teardown(() => child.kill("SIGKILL"));
  const output = { stdout: "", stderr: "" };
  child.stderr!.on("data", (text) => (output.stderr += text));
  const ready = new Promise<string>((resolve, reject) => {
    child.stdout!.on("data", (text) => {
      output.stdout += text;
      if (output.stdout.includes("\n")) resolve(output.stdout);
    });
    child.on("exit", () => reject(new Error(`it ended before it was ready: ${output.stderr}`)));
  });
  // Only some tests wait for it.
  ready.catch(() => undefined);
  const ended = new Promise<Outcome>((resolve) => child.on("close", (code) => resolve({ code, ...output })));
  return { child, ready, ended };
}

/** Writes an empty bootstrap file, which requests a cluster with default settings. @returns the flags that name it */
function bootstrap(dir: string): readonly string[] {
  const file = join(dir, "bootstrap");
  writeFileSync(file, "");
  return ["--bootstrap", file];
}

const flags = (dir: string, ...more: readonly string[]) => [
  ...["--state-dir", join(dir, "state")],
  ...["--listen-control-api", join(dir, "control.sock")],
  ...["--node-id", nodeId(1)],
  ...more,
];

test("the manager reports readiness, serves, and exits cleanly on SIGTERM", async (t) => {
  const dir = temporaryDirectory(t);
  const { child, ready, ended } = run(t, flags(dir, "--listen-remote-api", "127.0.0.1:0", ...bootstrap(dir)));
  t.regex(await ready, /^ready control=\S+\/control\.sock remote=127\.0\.0\.1:\d+\n$/);
  t.is(statSync(join(dir, "control.sock")).mode & 0o777, 0o660);
  t.is(statSync(join(dir, "bootstrap"), { throwIfNoEntry: false }), undefined, "it may have held a key");
  const certificates = join(dir, "state", "certificates");
  t.is(statSync(certificates).mode & 0o777, 0o700);
  t.deepEqual(readdirSync(certificates).sort(), ["swarm-node.crt", "swarm-node.key", "swarm-root-ca.crt"]);
  for (const file of readdirSync(certificates)) t.is(statSync(join(certificates, file)).mode & 0o777, 0o600, file);
  const client = openChannel(grpcTarget(join(dir, "control.sock")), skipVerifyCredentials());
  t.teardown(() => client.close());
  const { status } = await callUnary(client, HealthService.check, { service: "ControlAPI" }, { timeoutMs: 30_000 });
  t.is(status, ServingStatus.SERVING);
  const watcher = new ManagerClient(join(dir, "control.sock"));
  const stopping = new AbortController();
  t.is(await watcher.condition(), "running");
  const released = watcher.untilDisconnected(stopping.signal);
  stopping.abort();
  await released;
  t.is(await watcher.condition(), "running");
  const gone = watcher.untilDisconnected(new AbortController().signal).then(() => child.killed);
  await callUnary(client, HealthService.check, { service: "ControlAPI" }, { timeoutMs: 30_000 });
  child.kill("SIGTERM");
  t.true(await gone, "the daemon learns of the manager's end without polling, and not before");
  t.is((await ended).code, 0);
  t.is(statSync(join(dir, "control.sock"), { throwIfNoEntry: false }), undefined);
});

test("the manager exits when its parent's pipe closes, and restarts from its state", async (t) => {
  const dir = temporaryDirectory(t);
  const first = run(t, flags(dir, ...bootstrap(dir)));
  await first.ready;
  first.child.stdin!.end();
  t.is((await first.ended).code, 0);
  const killed = run(t, flags(dir));
  await killed.ready;
  killed.child.kill("SIGKILL");
  await killed.ended;
  t.true(statSync(join(dir, "control.sock")).isSocket(), "a killed manager leaves its socket");
  const last = run(t, flags(dir), "ignore");
  await last.ready;
  last.child.kill("SIGINT");
  t.is((await last.ended).code, 0);
});

test("calls during startup are answered once the manager has started", async (t) => {
  const dir = temporaryDirectory(t);
  const first = run(t, flags(dir, ...bootstrap(dir)));
  await first.ready;
  first.child.kill("SIGTERM");
  await first.ended;
  const client = openChannel(grpcTarget(join(dir, "control.sock")), skipVerifyCredentials());
  t.teardown(() => client.close());
  run(t, flags(dir));
  // The call is sent as soon as the socket exists, which is the first step of startup.
  const settings = { timeoutMs: 30_000, metadata: new Metadata({ waitForReady: true }) };
  const { clusters } = await callUnary(client, ControlService.listClusters, { filters: undefined }, settings);
  t.is(clusters.length, 1);
});

async function oneLine(t: ExecutionContext, args: readonly string[], line: RegExp): Promise<void> {
  const { code, stdout, stderr } = await run(t, args).ended;
  t.is(code, 1);
  t.is(stdout, "");
  t.regex(stderr, line);
  t.is(stderr.trim().split("\n").length, 1);
}

test("a startup failure prints one line and exits with status 1", async (t) => {
  const dir = temporaryDirectory(t);
  const busy = run(t, flags(dir, ...bootstrap(dir)));
  await busy.ready;
  await oneLine(t, flags(dir), /^tswarm-manager: cannot listen on the control socket \S+: address already in use/);
  const server = createServer();
  t.teardown(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const other = temporaryDirectory(t);
  const remote = ["--listen-remote-api", `127.0.0.1:${port}`];
  await oneLine(
    t,
    flags(other, ...remote, ...bootstrap(other)),
    new RegExp(`^tswarm-manager: cannot listen for nodes on 127.0.0.1:${port}: address already in use`),
  );
  t.is(statSync(join(other, "control.sock"), { throwIfNoEntry: false }), undefined, "nothing is left open");
  const third = temporaryDirectory(t);
  await oneLine(
    t,
    flags(third, "--listen-remote-api", "192.0.2.1:2377", ...bootstrap(third)),
    /this host has no such address/,
  );
});

test("unusable folders and files are reported", async (t) => {
  const dir = temporaryDirectory(t);
  writeFileSync(join(dir, "state"), "");
  await oneLine(t, flags(dir, ...bootstrap(dir)), /^tswarm-manager: cannot use the state directory \S+\/state: /);
  const other = temporaryDirectory(t);
  writeFileSync(join(other, "control.sock"), "");
  await oneLine(t, flags(other), /^tswarm-manager: cannot create the control socket \S+: a file exists there/);
  const third = temporaryDirectory(t);
  mkdirSync(join(third, "state", "certificates"), { recursive: true });
  writeFileSync(join(third, "state", "certificates", "swarm-node.key"), "{");
  await oneLine(
    t,
    flags(third),
    /swarm-node\.crt is missing: it is needed with swarm-node\.key and .*Remove \S+\/state\/certificates, .*will request a new certificate/,
  );
});

test("a manager without a cluster does not create one by itself", async (t) => {
  const dir = temporaryDirectory(t);
  await oneLine(t, flags(dir), /^tswarm-manager: this manager has no certificate, .* add --bootstrap /m);
  const support = ["--support-socket", join(dir, "agent.sock")];
  await oneLine(
    t,
    flags(dir, ...support),
    /^tswarm-manager: cannot get a certificate for this manager: tswarmd is not listening at \S+agent\.sock; check .* its socket$/m,
  );
  const begun = run(t, flags(dir, ...bootstrap(dir)));
  await begun.ready;
  begun.child.kill("SIGKILL");
  await begun.ended;
  await oneLine(t, flags(dir, ...bootstrap(dir)), /\S+\/state already contains a cluster/);
});

test("a manager with --while-exists follows its log level, and exits when that file is removed", async (t) => {
  const dir = temporaryDirectory(t);
  const file = join(dir, "enabled");
  writeFileSync(file, "");
  const { child, ready, ended } = run(t, flags(dir, "--while-exists", file, ...bootstrap(dir)), "ignore");
  await ready;
  const client = openChannel(grpcTarget(join(dir, "control.sock")), skipVerifyCredentials());
  t.teardown(() => client.close());
  let logged = "";
  child.stderr!.on("data", (text) => (logged += text));
  writeFileSync(logLevelFile(join(dir, "state")), "debug\n");
  await until("a failed call is logged", async () => {
    await t.throwsAsync(callUnary(client, ControlService.getTask, { taskId: "x" }, { timeoutMs: 10_000 }), {
      message: /NOT_FOUND/,
    });
    return /^debug: RPC \S+GetTask failed: NOT_FOUND/m.test(logged);
  });
  rmSync(file);
  t.is((await ended).code, 0);
});

test("invalid flags are refused", async (t) => {
  const dir = temporaryDirectory(t);
  await oneLine(t, ["--state-dir", dir], /--node-id is required/);
  await oneLine(t, flags(dir, "--data-path-port", "x"), /--data-path-port: "x" must be between 1 and 65535/);
  await oneLine(t, [...flags(dir), "--node-id", "me"], /--node-id: "me" is not a valid node ID/);
  await oneLine(t, flags(dir, "--bogus"), /--bogus/);
});

test("a stopped manager does not keep the process alive", async (t) => {
  const dir = temporaryDirectory(t);
  const options = {
    stateDir: dir,
    controlSocket: join(dir, "c.sock"),
    remoteAddress: "127.0.0.1:0",
    nodeId: nodeId(1),
    bootstrap: {},
  };
  const script = `
    import { Manager } from ${JSON.stringify(new URL("../../src/manager/manager.js", import.meta.url).href)};
    const manager = new Manager({ ...${JSON.stringify(options)}, log: console.error });
    await manager.start();
    await manager.stop();
    console.log("stopped");`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.teardown(() => child.kill("SIGKILL"));
  let stdout = "";
  child.stdout.on("data", (text) => (stdout += text));
  const code = await new Promise((resolve) => child.on("close", resolve));
  t.is(code, 0);
  t.is(stdout, "stopped\n");
});
