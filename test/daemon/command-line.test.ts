/** Tests wrong command lines of tswarmd: each gives a one-line error and an exit status other than 0, and leaves nothing behind. */
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import test, { type ExecutionContext } from "ava";
import { writeMembership } from "../../src/daemon/state/membership.js";
import { temporaryDirectory } from "../temporary-directory.js";

const DAEMON = resolve(import.meta.dirname, "../../src/daemon/main.js");
const asRoot = process.getuid?.() === 0 ? test : test.skip;

/** @returns the one line of standard error */
function refused(t: ExecutionContext, ...args: readonly string[]): string {
  const { status, stderr, stdout } = spawnSync(process.execPath, [DAEMON, ...args], { encoding: "utf8" });
  t.not(status, 0, args.join(" "));
  t.is(stdout, "");
  t.is(stderr.trim().split("\n").length, 1, stderr);
  return stderr;
}

const wrong: readonly (readonly [readonly string[], RegExp])[] = [
  [["--join-addr", "host1:0"], /--join-addr .*Must be a comma-separated list of HOST/],
  [["--join-addr", "host1,,host2"], /--join-addr .*Must be a comma-separated list of HOST/],
  [["--log-level", "loud"], /--log-level .*debug, info, warn, error/],
  [["--raft-tick-ms", "1"], /--raft-tick-ms .*integer between 10 and 10000/],
  [["--election-tick", "1.5"], /--election-tick .*integer between 2 and 1000/],
  [["--listen-addr", "a b"], /--listen-addr .*Must be ADDRESS\[:PORT\] or INTERFACE\[:PORT\]/],
  [["--advertise-addr", "eth0:99999"], /--advertise-addr .*Must be ADDRESS\[:PORT\] or INTERFACE\[:PORT\]/],
  [["--data-path-port", "80"], /--data-path-port .*integer between 1024 and 49151/],
  [["--no-host-access", "--allow", "gpus"], /--no-host-access conflicts with --allow,/],
  [["--no-host-access", "--docker-api-addr", "127.0.0.1:2376"], /--no-host-access conflicts with --docker-api-addr/],
  [
    ["--dashboard-addr", "127.0.0.1:9443", "--dashboard-key", "key.pem"],
    /--dashboard-cert and --dashboard-key must be given together/,
  ],
  [["--dashboard-name", "swarm.test"], /--dashboard-name requires --dashboard-addr/],
];

for (const [args, message] of wrong) {
  test(args.join(" "), (t) => {
    const state = temporaryDirectory(t);
    t.regex(refused(t, "-d", state, ...args), message);
    t.deepEqual(readdirSync(state), []);
  });
}

asRoot("flags that a new node cannot have", (t) => {
  const state = temporaryDirectory(t);
  const socket = ["--listen-control-api", join(state, "manager", "swarmd.sock")];
  const refusedHere = (...args: readonly string[]) => refused(t, "-d", state, ...socket, ...args);
  t.regex(refusedHere("--join-addr", "10.0.0.1"), /^tswarmd: --join-addr needs --join-token-file/);
  t.regex(
    refusedHere("--force-new-cluster"),
    /^tswarmd: --force-new-cluster needs a manager.s state, but \S+ contains no Raft log/m,
  );
  t.regex(
    refusedHere("--init", "--advertise-addr", "eth99"),
    /^tswarmd: eth99: advertise address must be a non-zero IP/m,
  );
  t.regex(refusedHere("--init", "--advertise-addr", "224.0.0.1"), /^tswarmd: 224\.0\.0\.1: advertise address must be/m);
  t.regex(refusedHere("--manager-user", "no-such-user"), /^tswarmd: --manager-user: user no-such-user not found/m);
  t.deepEqual(readdirSync(state), [], "it is not of any cluster by that");
});

asRoot("a manager that others count on does not leave without force", (t) => {
  const state = temporaryDirectory(t);
  const managers = ["one", "two"].map((nodeId) => ({ nodeId, address: `${nodeId}:2377` }));
  const about = { nodeId: "me".padEnd(25, "0"), isExpelled: false, joinAddresses: [], settings: {} } as const;
  writeMembership(state, { ...about, role: "manager", managers });
  t.regex(refused(t, "leave", "-d", state), /^tswarmd: this node is one of the cluster's 3 managers, .*tsctl leave/);
});

test("--help fits 80 columns", (t) => {
  const text = execFileSync(process.execPath, [DAEMON, "--help"], { encoding: "utf8" });
  t.regex(text, /-l, --log-level <level>/);
  t.notRegex(text, /^.{81}/m);
});
