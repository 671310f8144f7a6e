/** Ends a node's tasks and removes its networks from the kernel, while neither its agent nor its manager runs. */

import { existsSync, rmSync } from "node:fs";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { endKeeper } from "../../agent/dns/keeper/socket-keeper.js";
import { hasRuntime, rememberedEngine } from "../../agent/engine/oci-runtime.js";
import { useGatewaySubnet } from "../../agent/gateway/renumber.js";
import { removeProxy } from "../../agent/ingress/proxy-process.js";
import { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import { BRIDGE_SUBNETS, gatewayAddressesFile, savedGatewaySubnet } from "../../agent/network/gateway-addresses.js";
import { type Executor, NO_PAYLOADS } from "../../agent/runtime/contract.js";
import { DockerExecutor } from "../../agent/runtime/docker/docker-executor.js";
import { ProcessExecutor } from "../../agent/runtime/process/process-executor.js";
import { removePlaceholders } from "../../agent/takeover/placeholders.js";
import { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import { TaskStore } from "../../agent/worker/task-store.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Log } from "../../log/log.js";
import { isOneOff, taskLabel } from "../../model/labels/task-label.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { runtimeName } from "../../model/workload.js";
import { removeRunFolder, runFolder } from "../state/run-folder.js";

/** How long the ingress proxy may finish its requests. It is short, since a caller waits, and the node's own tasks are drained already. */
const PROXY_GRACE_MS = 5000;

/**
 * Ends the node's proxy and tasks, and removes its networks. Its membership in the cluster is kept, so a daemon that starts later continues with it.
 */
export async function clearHost(stateDir: string, nodeId: string, log: Log): Promise<void> {
  const runDir = runFolder(nodeId);
  await endKeeper(runDir);
  await removeProxy(runDir, PROXY_GRACE_MS);
  const tasks = (await new TaskStore(stateDir, log).load()).filter((task) => !isOneOff(task));
  await Promise.all([clearProcesses(stateDir, nodeId, tasks, log), clearContainers(stateDir, nodeId, tasks, log)]);
  // A data plane needs a subnet even to remove things, and this node may have found no free one.
  const hasSubnet = savedGatewaySubnet(stateDir) !== undefined;
  if (!hasSubnet) useGatewaySubnet(stateDir, nodeId, BRIDGE_SUBNETS[0]!);
  const { client } = await DataPlaneClient.start(
    {
      nodeId,
      stateDir,
      vxlanPort: DEFAULT_DATA_PATH_PORT,
      underlayMtu: 1500,
      bridgeName: GATEWAY_BRIDGE,
      loadBalancer: "auto",
      packetFilter: "auto",
      lookIntervalMs: 2 ** 30,
    },
    log,
    (error) => log(error.message, "warning"),
  );
  if (!hasSubnet) rmSync(gatewayAddressesFile(stateDir));
  await client.teardown();
  await client.stop();
  removeRunFolder(nodeId);
}

/** Gives the tasks of a runtime their stop signal and grace period. One that fails here is killed afterwards. */
async function stopTasks(executor: Executor, tasks: readonly Task[], log: Log): Promise<void> {
  const presentIds = await executor.list();
  const stop = async (task: Task): Promise<void> => {
    const controller = executor.controller(task, NO_PAYLOADS);
    await controller.shutdown().finally(() => controller.detach());
  };
  const own = tasks.filter(({ id, spec }) => presentIds.includes(id) && runtimeName(spec) === executor.runtime);
  await Promise.all(
    own.map((task) =>
      stop(task).catch(({ message }: Error) => log(`cannot stop task ${taskLabel(task)}: ${message}`, "warning")),
    ),
  );
}

async function clearProcesses(stateDir: string, nodeId: string, tasks: readonly Task[], log: Log): Promise<void> {
  const executor = new ProcessExecutor({ stateDir, runDir: runFolder(nodeId), nodeId, log });
  await stopTasks(executor, tasks, log);
  await Promise.all((await executor.list()).map((id) => executor.purge(id)));
  await executor.stop();
}

/** How long to wait for the Docker Engine. One that its supervisor restarts is back by then. */
const ENGINE_TIMEOUT_MS = 10_000;

async function clearContainers(stateDir: string, nodeId: string, tasks: readonly Task[], log: Log): Promise<void> {
  const socketPath = rememberedEngine(stateDir);
  if (socketPath === undefined || (!hasRuntime(stateDir) && !existsSync(socketPath))) return;
  const runDir = runFolder(nodeId);
  const volumes = new NodeVolumes({ stateDir, nodeId, engineSocket: socketPath });
  const containers = new DockerExecutor({ socketPath, nodeId, stateDir, runDir, allowed: [], volumes, log: () => {} });
  containers.start();
  try {
    await containers.clear(ENGINE_TIMEOUT_MS, () => stopTasks(containers, tasks, log));
    await volumes.releaseAll();
    await removePlaceholders(volumes.projects!.client, nodeId);
  } catch (error) {
    log((error as Error).message, "warning");
  } finally {
    await containers.stop();
    volumes.close();
  }
}
