/** Tests `tswarmd --dashboard-addr` with real daemons: on a manager that freezes and is locked, and on a worker that is promoted. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";

const PORT = 9443;

test("the daemon serves the dashboard while its manager can, and says why when it cannot", async (t) => {
  t.timeout(600_000);
  const daemonArguments = ["--dashboard-addr", `0.0.0.0:${PORT}`];
  const cluster = await Cluster.start({ tag: `pd${process.pid % 10000}`, hosts: ["host1", "host2"], daemonArguments });
  t.teardown(() => cluster.remove());
  const token = cluster.control(["dashboard", "token", "create", "eve"]).trim();
  // The certificate lacks the address of a link that was not running yet when the daemon started.
  const curl = (host: string, path: string, ...more: readonly string[]) => [
    ...["curl", "--silent", "--no-buffer", "--noproxy", "*", "--cacert", join(cluster.stateDir(host), "dashboard.pem")],
    ...["--header", `Authorization: Bearer ${token}`, ...more, `https://localhost:${PORT}${path}`],
  ];
  const logInSays = (host: string, wanted: RegExp) =>
    cluster.until(`${host} answers ${wanted}`, async () => {
      const command = curl(host, "/api/login", "--json", JSON.stringify({ token }));
      const [program, ...args] = inNamespaceCommand(cluster.host(host).namespace, command);
      return wanted.test((await promisify(execFile)(program!, args).catch(() => ({ stdout: "" }))).stdout);
    });
  await logInSays("host1", /"role":"viewer"/);
  await logInSays("host2", /no manager runs on this node/);

  const tab = cluster.spawn("host1", curl("host1", "/api/stream?view=nodes"));
  t.teardown(() => tab.kill());
  let received = "";
  tab.stdout!.on("data", (bytes) => (received += bytes));
  const shows = async (wanted: RegExp) => {
    await cluster.until(`the tab shows ${wanted}`, () => wanted.test(received));
    received = "";
  };
  await shows(/"kind":"part".*host2/);
  t.true(cluster.pauseManager("host1"));
  await shows(/"stale":"the manager at .* does not answer/).finally(() => cluster.continueManager("host1"));
  await shows(/"stale":""/);

  cluster.control(["node", "promote", "host2"]);
  await logInSays("host2", /"role":"viewer"/);
  cluster.control(["update", "--autolock"]);
  await cluster.until("host2 knows of the lock", () =>
    /"autolock": true/.test(cluster.outcome(["debug", "raft", "--format", "json"], "host2").stdout),
  );
  await cluster.stopDaemon("host2");
  await cluster.startWaiting("host2");
  await logInSays("host2", /needs to be unlocked/);
});
