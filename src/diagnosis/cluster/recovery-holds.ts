/** Lists what is held since the cluster was recovered, with the command that settles each. This module is pure. */

import type { HeldService, Recovery } from "../../api/generated/tswarm/v1/recovery.js";
import { timestampMs } from "../../api/time.js";
import { valueNames } from "../../model/task-values.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { agentCommand } from "../nodes/node-problems.js";
import { droppedManagerAdvice } from "../nodes/recovered-nodes.js";
import { type Problem, problemAbout, type Subject } from "../problem.js";
import { restoreAdvice } from "../volumes/backup-problems.js";
import { CLUSTER, hostOf, namedSubject, nodeArgument, tsctl } from "../wording.js";

const KIND = "held-after-recovery";

export function isHeld({ holds }: ClusterSnapshot, serviceId: string): boolean {
  return holds?.recovery?.services.some(({ id }) => id === serviceId) ?? false;
}

/** Whether a name is that of something held. The cluster may have no object of that name. */
export function namesHeld({ holds, pins }: ClusterSnapshot, name: string): boolean {
  const isService = holds?.recovery?.services.some((one) => one.name === name || one.stack === name);
  return isService || (pins?.pins.some((pin) => pin.name === name && pin.recoveryDoubt) ?? false);
}

export function recoveryProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const recovery = snapshot.holds?.recovery;
  const held = recovery?.services ?? [];
  const newer = held.filter(({ newerNodeIds }) => newerNodeIds.length > 0);
  return [
    ...(recovery ? awaitedProblem(snapshot, recovery) : []),
    ...newerCopyProblems(snapshot, recovery),
    ...[...Map.groupBy(newer, ({ stack, name }) => (stack ? `stack ${stack}` : name)).values()].map((services) =>
      newerVersionProblem(snapshot, services, recovery!),
    ),
  ];
}

function subjectOf({ id, name }: HeldService): Subject {
  return { kind: "service", id, name };
}

/** The services of the state, since no other has a page or can be asked about. */
function known(snapshot: ClusterSnapshot, services: readonly HeldService[]): readonly Subject[] {
  return services.filter(({ id }) => snapshot.services.has(id)).map(subjectOf);
}

function awaitedProblem(snapshot: ClusterSnapshot, { awaitedNodeIds, services }: Recovery): readonly Problem[] {
  const nodes = awaitedNodeIds.flatMap((id) => snapshot.nodes.get(id) ?? []);
  const unconfirmed = services.filter(({ isUnconfirmed }) => isUnconfirmed);
  const volumes = snapshot.pins?.pins.filter(({ recoveryDoubt }) => recoveryDoubt?.nodeId === "") ?? [];
  const [first] = nodes;
  if (!first || unconfirmed.length + volumes.length === 0) return [];
  const hosts = nameList(nodes.map(({ id }) => hostOf(snapshot, id)));
  const waiting = nameList([...unconfirmed.map(({ name }) => name), ...volumes.map(({ name }) => `volume ${name}`)]);
  const removal = tsctl("node rm --force", nodeArgument(snapshot, first));
  return [
    {
      ...problemAbout(KIND, CLUSTER, "recovery"),
      severity: "error",
      affected: known(snapshot, unconfirmed),
      summary: `the recovered cluster waits for ${hosts}`,
      cause: `${hosts} may have newer tasks or data than the recovered state has, so no task starts for ${waiting}; if a host is lost for good, remove its node, as with "${removal}"; to go on without waiting, run "tsctl recovery release NAME" for a service, and "tsctl volume pin NAME --node NODE" for a volume`,
      command: agentCommand(first),
    },
  ];
}

function newerCopyProblems(snapshot: ClusterSnapshot, recovery: Recovery | undefined): readonly Problem[] {
  return (snapshot.pins?.pins ?? []).flatMap(({ name, nodeName, recoveryDoubt }): Problem | [] => {
    if (!recoveryDoubt?.nodeId) return [];
    const node = snapshot.nodes.get(recoveryDoubt.nodeId);
    const isInUse = recovery?.copies.find(({ volume }) => volume === name)?.isInUse ?? false;
    // The volume may have moved on from a copy that nothing uses.
    const awaited = isInUse ? undefined : snapshot.nodes.get(recovery?.awaitedNodeIds[0] ?? "");
    const where = node ? `node ${hostOf(snapshot, node.id)}` : "a node that was removed";
    const restore = restoreAdvice(snapshot, name);
    const isLost = !node || isDown(node);
    const ifLost =
      isLost && restore ? `; if that copy is lost for good, "${restore.command}" restores ${restore.backup}` : "";
    const doubt = awaited ? `; ${hostOf(snapshot, awaited.id)} has not reported, and may have an even newer copy` : "";
    const rivals = (recovery?.copies ?? [])
      .filter(({ volume, nodeId, isInUse }) => volume === name && isInUse && nodeId !== recoveryDoubt.nodeId)
      .flatMap(({ nodeId }) => snapshot.nodes.get(nodeId) ?? [])
      .map(
        (rival) =>
          `; a task on ${hostOf(snapshot, rival.id)} uses another copy, so compare the copies first; to keep that copy, run "${tsctl("volume pin", name, "--node", nodeArgument(snapshot, rival))}"`,
      );
    const dropped = node && droppedManagerAdvice(snapshot, node);
    const next =
      dropped?.command ??
      (node && (isLost ? agentCommand(node) : tsctl("volume pin", name, "--node", nodeArgument(snapshot, node))));
    return {
      ...problemAbout(KIND, namedSubject("volume", name), "recovery"),
      severity: "error",
      affected: known(snapshot, recovery?.services.filter(({ volumes }) => volumes.includes(name)) ?? []),
      summary: `its newest copy is on ${where}, but the recovered cluster state still places the volume on ${nodeName}`,
      cause: `${where} reported that the volume was moved or restored to it after the time of the recovered state${doubt}${rivals.join("")}; until you choose a copy, no new task uses the volume, and it is not backed up${dropped?.text ?? ""}${ifLost}`,
      command: awaited ? agentCommand(awaited) : (next ?? restore?.command ?? tsctl("volume inspect", name)),
    };
  });
}

function newerVersionProblem(snapshot: ClusterSnapshot, services: readonly HeldService[], recovery: Recovery): Problem {
  const { stack, name, isOfProject } = services[0]!;
  const hosts = nameList(
    [...new Set(services.flatMap(({ newerNodeIds }) => newerNodeIds))].map((id) => hostOf(snapshot, id)),
  );
  const names = nameList(services.map((one) => one.name));
  const isUnknown = known(snapshot, services).length === 0;
  const giveUp = isUnknown
    ? "stops the tasks, and keeps their volumes"
    : "applies the settings that the cluster has now, which may open ports and routes";
  const isDisputed = services.every(({ id }) => recovery.confirmedServiceIds.includes(id));
  const word = isDisputed
    ? `only ${hosts} reported the change, while another node runs the recovered version; the hold therefore also ends if you remove ${hosts} from the cluster`
    : `the change was reported by ${hosts}`;
  const variables = snapshot.variables?.find(({ project }) => project === stack)?.variables ?? [];
  const stale = variables.filter(({ time }) => timestampMs(time) <= (recovery.beganMs ?? Infinity));
  const newerValues = services.flatMap((one) => one.newerValues);
  const differing =
    newerValues.length > 0 ? `, since the tasks run with newer values of ${valueNames(newerValues)}` : "";
  const ofVariables =
    variables.length > 0
      ? `first set each stored variable again that you have changed since that time, with "${tsctl("env set -p", stack, "NAME")}"${differing}; then `
      : "";
  // Until a variable is set again, a deployment may bring back an old password.
  const checksVariables = stale.length > 0 && stale.length === variables.length;
  const repeat = stack
    ? `${ofVariables}deploy the newest files of ${stack} from their folder`
    : isUnknown
      ? "create the service again"
      : "repeat your last changes to the service";
  return {
    ...problemAbout(KIND, stack ? namedSubject("stack", stack) : subjectOf(services[0]!), "recovery"),
    severity: "error",
    affected: stack ? known(snapshot, services) : [],
    summary: `it is held, because it was ${isUnknown ? "created" : "changed"} after the time of the recovered state, so the managers leave its tasks alone`,
    cause: `${word}; the tasks of ${names} on ${hosts} are left as they are, and none is replaced if it ends or its host restarts; to end the hold, ${repeat}; otherwise "${tsctl("recovery release", stack || name)}" ${giveUp}`,
    command: stack
      ? tsctl(checksVariables ? "env ls -p" : isOfProject ? "up -p" : "stack deploy -c FILE", stack)
      : isUnknown
        ? tsctl("service create --name", name, "OPTIONS")
        : tsctl("service update OPTIONS", name),
  };
}
