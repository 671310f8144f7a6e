/** After the faults, one more host is lost and returns. Its tasks must be replaced, however full the network is. */
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { isOver, isWanted, stateOf } from "../../../src/manager/task-rules/task-life.js";
import { containerOf } from "../../../src/model/workload.js";
import type { ClusterWorld } from "../cluster-world.js";
import type { Stage } from "../convergence.js";
import { slotOf, tell } from "../ledger.js";
import { GOOD } from "../people.js";
import type { Swarm } from "../swarm.js";

export function addressStages(world: ClusterWorld, swarm: Swarm): readonly Stage[] {
  const victim = swarm.nodes.find(({ name }) => name.startsWith("w"))!;
  const loseHost = (): (() => readonly string[]) => {
    const isMovable = ({ spec }: Task): boolean => spec?.placement?.constraints.length === 0;
    const lost = servingTasks(world).filter((task) => task.nodeId === victim.nodeId && isMovable(task));
    // A start that an earlier fault has planned must not bring it back.
    victim.end();
    return () => {
      const served = new Set(
        servingTasks(world).flatMap((task) => (task.nodeId === victim.nodeId ? [] : slotOf(task))),
      );
      return lost.filter((task) => !served.has(slotOf(task))).map((task) => `${tell(task)} is not replaced`);
    };
  };
  const returnHost = (): (() => readonly string[]) => {
    victim.isGone = false;
    victim.start();
    return () => whatIsUnreachable(world);
  };
  return [
    { rule: "every node reaches every task", begin: () => () => whatIsUnreachable(world) },
    { rule: "the tasks of a lost host are replaced", begin: loseHost, losesNode: true },
    { rule: "a host that returns disturbs no task", begin: returnHost },
  ];
}

function servingTasks({ ledger }: ClusterWorld): readonly Task[] {
  return [...ledger.tasks.values()].filter(
    (task) => isWanted(task) && stateOf(task) === TaskState.RUNNING && containerOf(task.spec)?.image === GOOD,
  );
}

/** Lists the tasks that have yet to stop, and those whose address leads elsewhere on a node of their network. */
function whatIsUnreachable(world: ClusterWorld): readonly string[] {
  const stopping = [...world.ledger.tasks.values()].filter((task) => !isWanted(task) && !isOver(task));
  const networks = [...world.addresses!.networks.values()].filter(({ tasks }) => tasks.length > 0);
  const unreachable = servingTasks(world).flatMap((task) =>
    networks.flatMap((network) => {
      const row = network.rows.find(
        ({ taskId, state }) => taskId === task.id && state === EndpointState.ENDPOINT_ACTIVE,
      );
      const isReached = row && (network.taskAt(row.address)?.id ?? task.id) === task.id;
      return isReached ? [] : `${network.nodeId} does not reach ${tell(task)}`;
    }),
  );
  return [...stopping.map((task) => `${tell(task)} has not stopped`), ...unreachable];
}
