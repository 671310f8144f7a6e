/** Tests that the npm package, packed and installed globally, runs a service. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { DaemonHosts } from "../daemon/daemon-host.js";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const SERVER = 'require("http").createServer((q, r) => r.end("hello\\n")).listen(80)';

test("the packed project holds the programs alone; installed, they run a service that every host reaches", async (t) => {
  t.timeout(600_000);
  const work = temporaryDirectory(t);
  // The manager runs as another user.
  chmodSync(work, 0o755);
  const npm = (args: readonly string[]) =>
    execFileSync("npm", [...args, "--loglevel=error", "--ignore-scripts", "--prefer-offline"], {
      cwd: PROJECT,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "inherit"],
    });
  // npm's scripts are skipped, because they would rebuild the files that the tests run from.
  const [packed] = JSON.parse(npm(["pack", "--json", `--pack-destination=${work}`])) as [
    { readonly filename: string; readonly files: readonly { readonly path: string }[] },
  ];
  t.deepEqual(
    packed.files
      .map(({ path }) => path)
      .filter((path) => /\.(ts|js\.map)$|\btest\b/.test(path) && !path.endsWith(".d.ts")),
    [],
  );
  npm(["install", "--global", `--prefix=${work}`, join(work, packed.filename)]);

  const { hosts } = new DaemonHosts(t, "npm", 2, "nobody", join(work, "bin/tswarmd"));
  const [first, other] = hosts;
  await first!.start();
  const tsctl = (...args: readonly string[]) => {
    const command = inNamespaceCommand(first!.host.namespace, [join(work, "bin/tsctl"), "-s", first!.control, ...args]);
    return execFileSync(command[0]!, command.slice(1), { encoding: "utf8" });
  };
  tsctl("init", "--advertise-addr", first!.host.address);
  tsctl(
    ...["service", "create", "--detach", "--runtime", "process", "--name", "web", "-p", "8080:80"],
    "--",
    "node",
    "-e",
    SERVER,
  );
  const [curl, ...args] = inNamespaceCommand(other!.host.namespace, [
    ...["curl", "--silent", "--fail", "--max-time", "2", `http://${first!.host.address}:8080`],
  ]);
  const answer = () => spawnSync(curl!, args, { encoding: "utf8" }).stdout;
  await t.notThrowsAsync(until("the service answers another host", () => answer() === "hello\n"));
});
