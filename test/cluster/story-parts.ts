/** What the seeded stories on real clusters have in common. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { nodeStates } from "../../scripts/fabric/control-client.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";

export type Command = readonly ["tsctl" | "docker", ...string[]];

/** Runs a command in a folder of the first host. @throws Error when it fails */
export function runInFolder(cluster: Cluster, folder: string, [client, ...words]: Command): Promise<void> {
  const { engines, socket, hosts } = cluster;
  const program =
    client === "docker"
      ? ["docker", `--host=unix://${localSockets(socket).docker}`]
      : [process.execPath, join(BUILD, "src/cli/tsctl.cjs"), "-s", socket];
  const [file, ...args] = engines.command(hosts[0]!, ["env", `--chdir=${folder}`, ...program, ...words]);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const env = engines.clientEnvironment(hosts[0]!.name);
  execFile(file!, args, { env }, (error, stdout, stderr) =>
    error ? reject(new Error(`${client} ${words.join(" ")} has failed:\n${stderr}${stdout}`)) : resolve(),
  ).stdin!.end();
  return promise;
}

/** Cuts the power of a host, and starts the host again. */
export async function cutPower(cluster: Cluster, host: string): Promise<void> {
  await cluster.powerOff(host);
  // The leader then replaces the host's tasks, where their data lets it.
  if (!cluster.managers.includes(host))
    await cluster.until("the node is down", async () =>
      (await nodeStates(cluster.socket)).some((node) => !node.isReady),
    );
  cluster.heal(host);
  await cluster.engines.of(host).restart();
  await cluster.startDaemon(host);
  await cluster.untilReady();
}
