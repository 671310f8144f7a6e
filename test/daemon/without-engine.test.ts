/** A node on a host without a Docker Engine. */
import { join } from "node:path";
import test from "ava";
import { DaemonHosts } from "./daemon-host.js";

test("a node that waits for an engine says so, and does not complain of it again when it stops", async (t) => {
  t.timeout(120_000);
  const { hosts, directory } = new DaemonHosts(t, "noeng", 1);
  const daemon = hosts[0]!;
  await daemon.start("--engine-socket", join(directory, "docker.sock"));
  await daemon.node.init({ advertiseAddr: daemon.host.address });

  t.is(await daemon.stop(), 0);

  t.regex(daemon.log, /there is no Docker Engine/);
  t.notRegex(daemon.log, /cannot list orphaned tasks/);
});
