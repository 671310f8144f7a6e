/** Checks that the cluster is at rest, and that its managers can do without the one that moves. The module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  RaftMemberStatus_Reachability as Reachability,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeName, serviceName } from "../../operations/objects.js";
import { areHoldsWanted, holdChanges } from "../holds.js";
import { hostsOf, isManager, isUp } from "../order.js";
import type { Side, Survey } from "../survey.js";
import { movedBy } from "../temporary-manager.js";
import { type Remark, refusal, warning } from "./findings.js";

/** @param moving the host that moves now; undefined when the whole migration is checked */
export function readinessFindings(survey: Survey, moving: Node | undefined, goal: Side): readonly Remark[] {
  const changes = areHoldsWanted(survey, moving, goal) ? holdChanges(survey, true) : [];
  const changed = new Set(changes.map(({ service }) => service));
  const isRotating = survey.cluster.rootCa?.rootRotation !== undefined;
  return [
    ...hostsOf(survey).flatMap((node) => ofHost(node, moving, goal)),
    ...ofOtherMoves(survey, moving?.id),
    ...ofStandIn(survey, moving),
    ...(isRotating
      ? [refusal("cluster", "the root CA is being rotated; wait until all nodes have the new root certificate")]
      : []),
    ...survey.services.flatMap((service) => ofUpdate(service, changed.has(service), goal)),
  ];
}

function ofHost(node: Node, moving: Node | undefined, goal: Side): readonly Remark[] {
  const subject = `host ${nodeName(node)}`;
  if (node.id === moving?.id) {
    // A node that does not work is a reason for going back.
    return isUp(node) || goal === "docker"
      ? []
      : [refusal(subject, "the node is down; wait until the node is ready again")];
  }
  if (isManager(node) && node.managerStatus?.reachability !== Reachability.REACHABLE) {
    if (moving && !isManager(moving))
      return [
        warning(
          subject,
          "this manager is not reachable, so no manager can move until it is repaired or demoted; workers can still move",
        ),
      ];
    const text = "this manager is not reachable, which endangers the quorum while another manager moves";
    return [refusal(subject, `${text}; repair or demote this manager`)];
  }
  return isUp(node)
    ? []
    : [warning(subject, "the node is down; move the host when it is up again, or remove the node from the cluster")];
}

/** Hosts move one at a time: two drains could leave a service no host, and two demotions the cluster no quorum. */
function ofOtherMoves({ nodes }: Survey, ownId: string | undefined): readonly Remark[] {
  return nodes.flatMap((temporary) => {
    const nodeId = movedBy(temporary);
    if (nodeId === undefined || nodeId === ownId) return [];
    const host = nodes.find(({ id }) => id === nodeId);
    const remedy = `finish the move on that host; if the host is lost for good, run "docker node rm --force ${temporary.id}"`;
    return [
      refusal(
        `host ${host ? nodeName(host) : nodeId}`,
        `the move of the host was started and has not ended, so no other host can move; ${remedy}`,
      ),
    ];
  });
}

function ofStandIn(survey: Survey, moving: Node | undefined): readonly Remark[] {
  const hosts = hostsOf(survey);
  const [manager, ...managers] = hosts.filter(isManager);
  const workers = hosts.filter((node) => !isManager(node));
  if (!manager || managers.length > 0 || workers.length === 0 || workers.some(isUp)) return [];
  if (moving && moving.id !== manager.id) return [];
  const text =
    "this is the only manager, and no worker is ready to be the manager during its move; start a worker, or remove all workers from the cluster";
  return [refusal(`host ${nodeName(manager)}`, text)];
}

/** @param getsHold whether the move is going to change the service, which would continue a paused update */
function ofUpdate(service: Service, getsHold: boolean, goal: Side): readonly Remark[] {
  const subject = `service ${serviceName(service)}`;
  switch (service.updateStatus?.state) {
    case UpdateState.UPDATING:
    case UpdateState.ROLLBACK_STARTED: {
      // An update that does not finish may be the reason for going back.
      const finding = goal === "tswarm" || getsHold ? refusal : warning;
      return [finding(subject, "an update or rollback is under way; wait until it has ended")];
    }
    case UpdateState.PAUSED:
    case UpdateState.ROLLBACK_PAUSED:
      return getsHold
        ? [
            refusal(
              subject,
              "the service's update is paused; the move adds a constraint to the service, which would resume the update; finish the update or roll it back first",
            ),
          ]
        : [
            warning(
              subject,
              "the service's update is paused; the move drains the host, and the tasks that replace the drained ones may get the new version; to avoid that, finish the update or roll it back first",
            ),
          ];
    default:
      return [];
  }
}
