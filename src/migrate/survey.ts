/** Reads all objects of a cluster whose managers may be Docker's, tswarm's or both. */

import type {
  Cluster,
  Config,
  Network,
  Node,
  Secret,
  Service,
  Task,
} from "../api/generated/docker/swarmkit/v1/objects.js";
import { type BackupOverview, BackupsService } from "../api/generated/tswarm/v1/backups.js";
import { type Deployment, DeploymentsService } from "../api/generated/tswarm/v1/deployments.js";
import type { IngressStatus } from "../api/generated/tswarm/v1/ingress.js";
import { NotificationsService, type NotificationTarget } from "../api/generated/tswarm/v1/notifications.js";
import { isDockerNode, isTswarmAgent } from "../model/labels/node-labels.js";
import { type Connection, unlessStatus } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { getIngress } from "../operations/ingress/status.js";
import {
  listClusters,
  listConfigs,
  listNetworks,
  listNodes,
  listSecrets,
  listServices,
  listTasks,
} from "../operations/objects.js";
import { Status } from "../operations/rpc-status.js";
import { listPins, type Pins } from "../operations/volumes/pins.js";

/** The program that makes a host a node of the cluster. */
export type Side = "docker" | "tswarm";

export interface Survey {
  readonly cluster: Cluster;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  readonly networks: readonly Network[];
  /** The secrets, without their data. */
  readonly secrets: readonly Secret[];
  readonly configs: readonly Config[];
  /** The pins and moves of volumes; undefined while the leader is Docker's. */
  readonly pins?: Pins | undefined;
  /** These three are undefined while the leader is Docker's. */
  readonly backups?: BackupOverview | undefined;
  readonly ingress?: IngressStatus | undefined;
  readonly notifications?: readonly NotificationTarget[] | undefined;
  readonly deployments?: readonly Deployment[] | undefined;
}

export async function takeSurvey(connection: Connection): Promise<Survey> {
  const [[cluster], nodes, services, tasks, networks, secrets, configs] = await Promise.all([
    listClusters(connection),
    listNodes(connection),
    listServices(connection),
    listTasks(connection),
    listNetworks(connection),
    listSecrets(connection),
    listConfigs(connection),
  ]);
  if (!cluster)
    throw new ClientError(
      `the manager at ${connection.address} has not loaded the cluster's state yet; try again in a moment`,
    );
  const isOurs = nodes.some((node) => node.managerStatus?.leader && sideOf(node) === "tswarm");
  // One of Docker's managers, which may have led until a moment ago, forwards no call.
  const ask = <Response>(call: Promise<Response>) => unlessStatus(Status.UNIMPLEMENTED, call);
  // A call that fails otherwise must not pass for a feature that is not in use.
  const [pins, backups, ingress, notified, deployed] = isOurs
    ? await Promise.all([
        listPins(connection),
        ask(connection.call(BackupsService.getBackups, {})),
        getIngress(connection),
        ask(connection.call(NotificationsService.listTargets, {})),
        ask(connection.call(DeploymentsService.list, { stack: "" })),
      ])
    : [];
  const deployments = deployed?.entries.map(({ deployment }) => deployment!);
  const ofFeatures = { pins, backups, ingress, notifications: notified?.targets, deployments };
  return { cluster, nodes, services, tasks, networks, secrets, configs, ...ofFeatures };
}

/** @returns undefined for a node whose agent has never registered */
export function sideOf({ description }: Node): Side | undefined {
  if (isTswarmAgent(description)) return "tswarm";
  return isDockerNode(description) ? "docker" : undefined;
}
