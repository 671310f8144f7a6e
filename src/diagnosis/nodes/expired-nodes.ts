/** Explains nodes and managers whose certificates have expired. This module is pure. */
import { X509Certificate } from "node:crypto";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { utcText } from "../../api/time.js";
import { attempt } from "../../async/attempt.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { nameList } from "../../operations/name-list.js";
import { byName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Leaderless } from "../../operations/snapshot/leaderless.js";
import { hostOf } from "../wording.js";

/** @returns what follows the usual cause of a node without a session; "" unless its certificate has expired */
export function expiryNote(node: Node, nowMs: number): string {
  const pem = node.certificate?.certificate.toString();
  const endMs = pem ? attempt(() => Date.parse(new X509Certificate(pem).validTo)) : undefined;
  if (endMs === undefined || endMs > nowMs) return "";
  const expired = `; its certificate expired at ${utcText(endMs)}`;
  const first = node.managerStatus ? "demote the node, " : "";
  const rejoin = (leave: string) =>
    `${first}run "${leave}" on its host, join again with a token, and remove the old node`;
  if (isDockerNode(node.description))
    return `${expired}, and Docker cannot renew it; ${rejoin("docker swarm leave --force")}`;
  return `${expired}; a running node renews its certificate within the cluster's --cert-grace-period, or logs why it cannot; if it cannot, ${rejoin("tsctl leave --force")}`;
}

/** @returns the way out for managers that cannot elect a leader; undefined unless a certificate is seen to have expired */
export function expiredManagersText(snapshot: ClusterSnapshot, view: Leaderless): string | undefined {
  if (view.expiredManagerIds.length === 0) return undefined;
  const hosts = nameList(view.expiredManagerIds.map((id) => hostOf(snapshot, id)).sort(byName));
  const expired = `the manager certificate has expired on ${hosts}, unless a clock is wrong`;
  return view.lacksRootKey
    ? `${expired}, and only a leader can ask the external CA for a new certificate; if too few managers have a valid certificate, stop all managers but one, and run "tsctl init --force-new-cluster" on that manager; the CA must accept its request despite the expiry; the workers then come back by themselves; the other managers must leave and join again`
    : `${expired}; a manager renews its own certificate, or logs why it cannot; the renewal fails if another manager has recorded that this manager was removed`;
}
