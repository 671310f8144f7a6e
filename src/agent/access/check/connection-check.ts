/** Implements tswarm.v1.ConnectionCheck on the node that runs the task. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { isIP, isIPv4 } from "node:net";
import { SystemCallError } from "../../../../native-bindings/system-call-error.js";
import { inNamespace } from "../../../../netns/index.js";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  ConnectionCheckService,
  ResolveResponse,
  ResolveResponse_Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import { unlessMissing } from "../../../host/missing-file.js";
import { trackedConnections } from "../../../host/tracked-connections.js";
import { taskLabel } from "../../../model/labels/task-label.js";
import type { EngineDns } from "../../../model/network/engine-dns.js";
import { networkOfNode } from "../../../model/network/node-local-networks.js";
import { ownerTaskId } from "../../../model/sidecars.js";
import { readWorkload } from "../../../model/workload.js";
import { invalidArgument, notFound } from "../../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../../calls/call-handler.js";
import type { NameServer } from "../../dns/name-server.js";
import { parseNameServers, parseResolverConfig } from "../../dns/resolv-conf.js";
import { callFollower } from "../../probe/routes/follow-call.js";
import type { TaskController } from "../../runtime/contract.js";
import { namespaceOf } from "../forward-call.js";
import { lookUp, type ResolverFiles } from "./look-up.js";
import { tryTarget } from "./try-target.js";

export interface ConnectionCheckOptions {
  readonly tasks: () => readonly Task[];
  readonly controller: (taskId: string) => TaskController | undefined;
  /** Returns the files that a task gets at its start. It can change them afterwards, so they are never read. */
  readonly resolverFiles: (task: Task) => ResolverFiles;
  readonly engineDns?: (taskId: string) => EngineDns | undefined;
  readonly names: Pick<NameServer, "unrecorded">;
}

const MAX_TARGETS = 128;
const MAX_PORT = 65_535;
const MAX_NAME_LENGTH = 254;

export function connectionCheck(options: ConnectionCheckOptions): readonly CallHandler[] {
  return [
    unaryHandler(ConnectionCheckService.resolve, async ({ taskId, name }) => {
      if (name === "" || name.length > MAX_NAME_LENGTH) throw invalidArgument("the request must specify a host name");
      return inTask(options, taskId, async (namespace, task) => {
        const startMs = performance.now();
        const files = filesOf(options, task);
        const found = await options.names.unrecorded(name, () => lookUp(namespace, name, files)).catch(unsent);
        const searchDomains = [...parseResolverConfig(files.resolvConf).search];
        const elapsedMs = Math.round(performance.now() - startMs);
        return { ...found, searchDomains, elapsedMs, isConntrackFull: isConntrackFull(namespace) };
      });
    }),
    unaryHandler(ConnectionCheckService.connect, async ({ taskId, port, targets }) => {
      const areValid = targets.every((one) => isIP(one.address) && (one.echoAddress === "" || isIPv4(one.echoAddress)));
      if (port === 0 || port > MAX_PORT || targets.length > MAX_TARGETS || !areValid) {
        throw invalidArgument(
          `cannot check the connection, because the request is invalid; the check needs a port from 1 to ${MAX_PORT}, and at most ${MAX_TARGETS} IP addresses`,
        );
      }
      return inTask(options, taskId, async (namespace) => {
        const follow = callFollower();
        const tries = targets.map((target) => tryTarget(namespace, target, port, follow));
        // The descriptor stays open until the last of them has ended.
        await Promise.allSettled(tries);
        return { results: await Promise.all(tries), isConntrackFull: isConntrackFull(namespace) };
      });
    }),
  ];
}

function unsent(error: unknown): ResolveResponse {
  if (!(error instanceof SystemCallError)) throw error;
  return ResolveResponse.create({ outcome: ResolveResponse_Outcome.SERVER_FAILED, errorCode: error.code });
}

async function inTask<Result>(
  { tasks, controller: controllerOf }: ConnectionCheckOptions,
  taskId: string,
  work: (namespace: number, task: Task) => Promise<Result>,
): Promise<Result> {
  const task = tasks().find(({ id }) => id === taskId);
  const controller = controllerOf(taskId);
  const path = task && (await controller?.isRunning()) && (await namespaceOf(task, controller!));
  const namespace = path ? unlessMissing(() => openSync(path, "r")) : undefined;
  if (!task || namespace === undefined) throw notFound(`task ${task ? taskLabel(task) : taskId} is not running`);
  try {
    return await work(namespace, task);
  } finally {
    closeSync(namespace);
  }
}

/** A sidecar has the files of its owner. On the networks `host` and `bridge`, the engine derives them from the host's. */
function filesOf({ tasks, resolverFiles, engineDns }: ConnectionCheckOptions, task: Task): ResolverFiles {
  const own = resolverFiles(tasks().find(({ id }) => id === ownerTaskId(task)) ?? task);
  const network = networkOfNode(task);
  if (network === undefined) return own;
  const read = (path: string) => unlessMissing(() => readFileSync(path, "utf8"));
  const ofHost = read("/etc/resolv.conf") ?? "";
  const isHidden = network === "bridge" && parseNameServers(ofHost).every(({ address }) => address.startsWith("127."));
  const { nameservers } = readWorkload(task.spec).settings.dns;
  const addresses = nameservers.length > 0 ? nameservers : (engineDns?.(task.id)?.servers ?? []);
  const chosen = addresses.map((address) => `nameserver ${address}`);
  const usual = (isHidden && read("/run/systemd/resolve/resolv.conf")) || ofHost;
  const servers = chosen.length > 0 ? chosen : usual.split("\n").filter((line) => line.startsWith("nameserver"));
  return {
    resolvConf: own.resolvConf.replace(/^nameserver .*/, () => servers.join("\n")),
    hosts: own.hosts + (network === "host" ? (read("/etc/hosts") ?? "") : ""),
  };
}

function isConntrackFull(namespace: number): boolean {
  const table = inNamespace(namespace, trackedConnections);
  return table !== undefined && table.limit > 0 && table.used >= 0.99 * table.limit;
}
