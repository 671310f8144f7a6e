/** Tests a manager whose machine is cloned, as virtual machines are, while the original keeps running. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

const CONTROL = new URL("../../src/cli/main.js", import.meta.url).pathname;
/** Starts the clone with its own /run/netns, because on a shared kernel it would otherwise find the original's namespaces by name. */
const WRAPPER = `#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs none /run/netns && exec "$0" "$@"' ${DAEMON} "$@"
`;

interface NodeRow {
  readonly hostname: string;
  readonly status: string;
  readonly address: string;
  readonly managerStatus: string;
  readonly message: string;
}

/** @returns false when the running daemon has renamed or removed a file meanwhile */
function copyLive(from: string, to: string): boolean {
  rmSync(to, { recursive: true, force: true });
  try {
    cpSync(from, to, { recursive: true, filter: (path) => !path.endsWith("tswarmd.pid") });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

test("a cloned machine is rejected and can leave, while the original stays the node; both are named", async (t) => {
  t.timeout(300_000);
  const { hosts, directory } = new DaemonHosts(t, "copy", 4);
  const [first, second, third, copy] = hosts as readonly [DaemonHost, DaemonHost, DaemonHost, DaemonHost];
  const nodes = () =>
    JSON.parse(
      execFileSync(CONTROL, ["-s", first.control, "node", "ls", "--format", "json"], { encoding: "utf8" }),
    ) as NodeRow[];
  await Promise.all([first, second, third].map((one) => one.start("--engine-socket", "off")));
  const begun = await first.node.init({ advertiseAddr: first.host.address });
  for (const one of [second, third]) {
    await one.node.join({ remoteAddrs: [begun.managerAddr], joinToken: begun.managerJoinToken });
  }
  const row = () => nodes().find(({ hostname }) => hostname === "h3")!;
  await until("the third manager is there", () => row()?.managerStatus === "reachable" && row().status === "ready");

  // Copy the state folder, as cloning the disk would.
  await until("the state folder is copied", () => copyLive(third.stateDir, copy.stateDir));
  const wrapper = join(directory, "copy.sh");
  writeFileSync(wrapper, WRAPPER);
  chmodSync(wrapper, 0o755);
  copy.program = wrapper;
  await copy.start("--engine-socket", "off");
  const here = third.host.address;
  const there = copy.host.address;
  const isCopy = (what: string, port = "") =>
    new RegExp(
      `${what} \\w+ is at ${here}${port}, and this machine at ${there}${port} has its identity; .*tsctl leave`,
    );
  await until("the copy hears why", async () => isCopy("node").test((await copy.node.info()).error));
  await until("the others hear of it", () => row().message !== "");
  t.regex(row().message, new RegExp(`${there} .*${here}`));
  t.like(row(), { status: "ready", address: here, managerStatus: "reachable" });

  // The clone is also rejected as a Raft member.
  await until("its manager hears why", () => {
    const change = ["-s", copy.control, "node", "update", "--label-add", "a=b", "h1"];
    return isCopy("member", ":2377").test(oneLine(spawnSync(CONTROL, change, { encoding: "utf8" }).stderr));
  });

  await copy.node.leave(true);
  t.like(row(), { status: "ready", address: here, managerStatus: "reachable" });
  t.is(nodes().length, 3);
});
