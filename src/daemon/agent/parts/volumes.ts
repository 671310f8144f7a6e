/** The parts that keep the node's volumes, and look for data that is in none. */
import { fileCalls } from "../../../agent/project-files/file-calls.js";
import { projectAccess } from "../../../agent/takeover/project-calls.js";
import { ServerGuard } from "../../../agent/takeover/server-guard.js";
import { AnonymousData } from "../../../agent/volumes/anonymous-data.js";
import { NodeVolumes } from "../../../agent/volumes/node-volumes.js";
import { volumeAccess } from "../../../agent/volumes/volume-calls.js";
import type { Part, PartContext } from "../part.js";
import { assignedTasks } from "./tasks.js";

export function volumes({ options: { nodeId, settings, log }, parts }: PartContext): Part<NodeVolumes> {
  const { engineSocket, noHostAccess = false } = settings.containers;
  const { tasks } = assignedTasks(parts);
  const offers = new NodeVolumes({ stateDir: settings.stateDir, nodeId, engineSocket, noHostAccess, tasks, log });
  const stopped = new AbortController();
  return {
    offers,
    handlers: [
      ...fileCalls(offers, settings.stateDir),
      ...volumeAccess(offers, noHostAccess, async (ports) => {
        if (ports.length === 0) return { listeners: "" };
        // The relay may still listen at the ports of a service that has just been removed.
        await parts.ipv6Clients.update();
        return { listeners: parts.ports.hostListeners, sockets: { all: parts.ports.socketsAt(ports) } };
      }),
      ...projectAccess(offers.projects, noHostAccess, (ids, stop) =>
        parts.containers!.databases.afterStopping(ids, stop),
      ),
    ],
    start() {
      void offers.kept?.sweepUntil(stopped.signal, log);
      void offers.guards?.sweepUntil(stopped.signal);
    },
    onTaskStatus: () => void offers.guards?.sweep(),
    stop() {
      stopped.abort();
      offers.close();
    },
  };
}

export function serverGuard({ options: { nodeId, settings, log }, parts }: PartContext): Part<ServerGuard | undefined> {
  const { volumes } = parts;
  const client = volumes.projects?.client;
  const { tasks } = assignedTasks(parts);
  const offers = client && new ServerGuard({ client, volumes, nodeId, stateDir: settings.stateDir, tasks, log });
  return {
    offers,
    start: () => offers?.start(),
    stop: () => offers?.stop(),
    report: () => offers?.report() ?? {},
    onTaskStatus: () => offers?.onTasks(),
  };
}

export function anonymousData({ options: { log }, parts }: PartContext): Part<AnonymousData> {
  const offers = new AnonymousData({
    ...assignedTasks(parts),
    onChange: () => parts.session.describeAnew(),
    onLook: () => parts.volumes.kept?.markTaken(),
    log,
  });
  return { offers, start: () => void offers.start(), onTaskStatus: () => offers.onTasks(), stop: () => offers.stop() };
}
