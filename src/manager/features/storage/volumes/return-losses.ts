/** Says which services would lose a default that keeps them with their data, when a host returns to Docker. The module is pure. */
import type { ListPinsResponse_OwnVolume as OwnVolume } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { tsctl } from "../../../../model/text/shell-quote.js";
import { hasBegunKeeping, keepsDatabase } from "../../../../model/volumes/replica-volumes.js";
import type { ReturningHost } from "../../../docker-guards/feature-use.js";
import { isWanted } from "../../../task-rules/task-life.js";

interface Loss {
  readonly subject: string;
  readonly text: string;
  readonly isRefusal: false;
}

const STARTS_EMPTY = "Docker starts the next task with an empty volume, and the move itself may replace the task";

export function returnLosses(host: ReturningHost): readonly Loss[] {
  return [...(host.worker ? [] : ofLeader(host)), ...ofOwnVolumes(host), ...ofUnpinnedDatabases(host)];
}

function loss(service: string, text: string): Loss {
  return { subject: `service ${service}`, text, isRefusal: false };
}

/** The leader keeps to these rules for the tasks on Docker's workers too. */
function ofLeader({ pins }: ReturningHost): readonly Loss[] {
  const { directories = [], soleServers = [] } = pins?.derived ?? {};
  const tied = directories.filter(({ isTied }) => isTied);
  return [
    ...tied.map(({ serviceName, path, nodeName }) => {
      const command = tsctl("service update --constraint-add", `node.hostname==${nodeName}`, serviceName);
      return loss(
        serviceName,
        `the service will no longer stay with its files in ${path} on node ${nodeName}; Docker's managers may start it on another node without them; to keep it on ${nodeName}, run "${command}"`,
      );
    }),
    ...soleServers.map((name) =>
      loss(
        name,
        "the database may get two tasks on the same files; when a node stops answering, Docker's managers start a second task although the first may still run; to prevent that, give the service a constraint for one node",
      ),
    ),
  ];
}

function ofOwnVolumes({ worker, pins, pinOf }: ReturningHost): readonly Loss[] {
  const all = pins?.derived?.ownVolumes ?? [];
  const concerned = all.filter(({ name }) => !worker || pinOf(name)?.nodeId === worker.id);
  return concerned.map(({ serviceName, slot, target, name }: OwnVolume) => {
    const hasSeveral = all.some((one) => one.serviceName === serviceName && one.slot !== slot);
    const command = tsctl("service update --mount-add", `type=volume,source=${name},target=${target}`, serviceName);
    // A mount is the same for all replicas.
    const remedy = hasSeveral
      ? `to keep the data, make the replica a separate service that mounts the volume ${name}`
      : `to keep the data, first run "${command}"`;
    const owner = hasSeveral ? `replica ${slot}` : "the service";
    return loss(
      serviceName,
      `${owner} will lose its data in ${target}, an anonymous volume; ${STARTS_EMPTY}; ${remedy}`,
    );
  });
}

/** The volume of a global service has no pin, and passes from task to task. */
function ofUnpinnedDatabases({ worker, tasks = [] }: ReturningHost): readonly Loss[] {
  const names = tasks
    .filter((task) => task.slot === 0 && isWanted(task) && (!worker || task.nodeId === worker.id))
    .flatMap((task) => (hasBegunKeeping(task) && keepsDatabase(task) ? task.serviceAnnotations!.name : []));
  const text = `the database will lose its data, which is in an anonymous volume; ${STARTS_EMPTY}; to keep the data, first copy it into a named volume, and mount that volume`;
  return [...new Set(names)].map((name) => loss(name, text));
}
