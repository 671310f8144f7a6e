/** A host with a public address joins a cluster that was created on a private one. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { LocalNodeState } from "../../src/api/generated/tswarm/v1/node.js";
import { BUILD } from "../../src/host/installation.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

const asRoot = process.getuid?.() === 0 ? test.serial : test.serial.skip;
const PUBLIC = "198.51.100.2";

asRoot("the join is refused and leaves nothing, until the cluster has chosen not to encrypt", async (t) => {
  t.timeout(240_000);
  const { hosts } = new DaemonHosts(t, `j${process.pid % 10000}`, 2);
  const [one, two] = hosts as [DaemonHost, DaemonHost];
  execFileSync("ip", ["-n", two.host.namespace, "address", "add", `${PUBLIC}/24`, "dev", "eth0"]);
  await Promise.all(hosts.map((host) => host.start()));
  const tsctl = (...args: readonly string[]): string =>
    execFileSync(process.execPath, [`${BUILD}/src/cli/main.js`, "-s", one.control, ...args], {
      encoding: "utf8",
      stdio: "pipe",
    });
  const { workerJoinToken, managerAddr } = await one.node.init({ advertiseAddr: one.host.address });
  const join = () => two.node.join({ joinToken: workerJoinToken, remoteAddrs: [managerAddr], dataPathAddr: PUBLIC });
  const filesBefore = two.files();
  const isRefused = async (): Promise<void> => {
    await t.throwsAsync(join(), { message: /would cross the public address 198\.51\.100\.2 unencrypted/ });
    t.is((await two.node.info()).state, LocalNodeState.NODE_INACTIVE);
    t.deepEqual(two.files(), filesBefore);
    t.is(tsctl("node", "ls", "--format", "{{.Hostname}}"), "h1\n");
  };

  await isRefused();
  // The ingress network is still unencrypted after this.
  tsctl("update", "--network-encryption", "wireguard");
  await isRefused();
  tsctl("update", "--network-encryption", "none");
  await join();
  t.is((await two.node.info()).state, LocalNodeState.NODE_ACTIVE);
});
