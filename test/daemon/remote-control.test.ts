/** Tests controlling a cluster from a machine that is no node, with a client certificate. */
import { type ExecFileException, execFile } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

const CONTROL = new URL("../../src/cli/main.js", import.meta.url).pathname;

test("every manager enforces full and read-only client access, and revocation takes effect at once", async (t) => {
  t.timeout(300_000);
  const { hosts, directory } = new DaemonHosts(t, "remote", 3);
  const [first, second, elsewhere] = hosts as readonly [DaemonHost, DaemonHost, DaemonHost];
  const tsctl = (host: DaemonHost, ...args: readonly string[]) => {
    const [program, ...rest] = inNamespaceCommand(host.host.namespace, [process.execPath, CONTROL, ...args]);
    const env = { PATH: process.env.PATH, HOME: directory };
    return new Promise<string>((resolve) => {
      const done = (_: ExecFileException | null, stdout: string, stderr: string) => resolve(stdout + stderr);
      execFile(program!, rest, { env, cwd: directory, timeout: 60_000 }, done);
    });
  };
  await Promise.all([first, second].map((one) => one.start("--engine-socket", "off")));
  const begun = await first.node.init({ advertiseAddr: first.host.address });
  await second.node.join({ remoteAddrs: [begun.managerAddr], joinToken: begun.managerJoinToken });
  const made = await tsctl(first, "-s", first.control, "cluster", "client-certificate", "anna");
  t.regex(made, /tsctl context create swarm -s 192\.168\.98\.1\d:2377 --certificate anna\.pem\n/);
  t.is(statSync(join(directory, "anna.pem")).mode & 0o777, 0o600);
  const look = ["cluster", "client-certificate", "--read-only", "--expiry", "1d", "board"];
  await tsctl(first, "-s", first.control, ...look);

  // A follower forwards writes to the leader.
  const there = ["-s", `${second.host.address}:2377`];
  await tsctl(elsewhere, "context", "create", "shop", ...there, "--certificate", "anna.pem");
  t.is(statSync(join(directory, ".config/tswarm/contexts.json")).mode & 0o777, 0o600);
  await tsctl(elsewhere, "context", "use", "shop");
  t.regex(await tsctl(elsewhere, "service", "create", "--name", "web", "--detach", "--", "sleep", "600"), /^\w{25}\n$/);
  t.regex(await tsctl(elsewhere, "service", "ls"), /\bweb\b/);
  t.regex(await tsctl(elsewhere, "join-token", "-q", "worker"), /^SWMTKN-1-/);

  t.regex(await tsctl(elsewhere, "cluster", "rotate-network-keys"), /^Network keys rotated/);
  t.regex(await tsctl(elsewhere, "cluster", "inspect"), /Keys rotated: +\S+/);

  const board = (...args: readonly string[]) => tsctl(elsewhere, ...there, "--certificate", "board.pem", ...args);
  t.regex(await board("service", "ls"), /\bweb\b/);
  const READ_ONLY = "tsctl: this client certificate is read-only\n";
  // Comparing a secret would let a reader guess it.
  writeFileSync(join(directory, "key"), "hunter2");
  writeFileSync(
    join(directory, "s.yaml"),
    "services: { a: { image: a, secrets: [key] } }\nsecrets: { key: { file: key } }",
  );
  await tsctl(elsewhere, "secret", "create", "--label", "com.docker.stack.namespace=s", "s_key", "key");
  for (const change of [
    ["stack", "diff", "--resolve-image", "never", "-c", "s.yaml", "s"],
    ["service", "rm", "web"],
    ["node", "update", "--availability", "drain", "h1"],
    ["unlock-key"],
    ["network", "create", "shop"],
    ["service", "rebalance", "web"],
    ["cluster", "rotate-network-keys"],
  ]) {
    t.is(await board(...change), READ_ONLY, change.join(" "));
  }
  t.notRegex(await board("cluster", "inspect", "--format", "json"), /SWMTKN/);
  t.regex(await board("service", "plan", "--replicas", "2", "web"), /\S/);

  t.is(await tsctl(first, "-s", first.control, "cluster", "client-certificate", "--revoke", "anna"), "anna\n");
  await until("it is refused everywhere", async () => /was revoked/.test(await tsctl(elsewhere, "node", "ls")));
  t.regex(await board("node", "ls"), /\bh1\b/, "others go on");
  // A client without a certificate of this cluster is refused.
  t.regex(await tsctl(elsewhere, ...there, "node", "ls"), /no client certificates in request/);
  t.true(readFileSync(join(directory, "board.pem"), "utf8").includes("PRIVATE KEY"));

  // The context has learned the first manager, so it outlasts the one whose address was typed.
  await tsctl(elsewhere, "context", "update", "shop", "--certificate", "board.pem");
  t.regex(await tsctl(first, "-s", first.control, "node", "demote", "h2"), /demoted/);
  await until("the context uses the first manager", async () => {
    const text = await tsctl(elsewhere, "service", "ls");
    return (
      text.includes(`continuing with the manager ${begun.managerAddr}, because tsctl cannot use the host `) &&
      /\bweb\b/.test(text)
    );
  });
});
