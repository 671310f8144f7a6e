/** Routes below `/containers` for a node without an engine. They list, inspect and stop the processes of its tasks, and return their logs. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import type { Connection } from "../../operations/connection.js";
import { listTasks } from "../../operations/objects.js";
import { ApiError, type Route } from "../route.js";
import { filtersOf } from "../swarm/filters.js";
import { routesOf } from "../swarm/handlers.js";
import { isOn } from "../swarm/query.js";
import { logHandlers } from "../swarm/routes/logs.js";
import { containerToJson, networkingOfTask, summaryToJson } from "./attached/container-json.js";
import { containerName, detailsOf, labelsOf, stateOf, summaryOf } from "./task-containers.js";
import { containerRule, OWN_FILTERS } from "./views/container-filters.js";
import type { NodeNetworks } from "./views/node-networks.js";

const FILTERS = [
  "id",
  "name",
  "label",
  "status",
  "ancestor",
  "health",
  ...OWN_FILTERS,
  "volume",
  "before",
  "since",
  "exited",
  "annotation",
];
/** The timeout of a stop. It is very long, because the service's own grace period decides how long a task may take. */
const STOP_TIMEOUT_MS = 3_600_000;

export function taskContainerRoutes(node: () => Connection, networks: NodeNetworks): readonly Route[] {
  /** Returns the networks of the tasks whose ids begin with this text. There is no engine whose bridge would have an id. */
  const networkingOf = async (idPrefix: string) =>
    new Map((await networks.tasks(idPrefix)).map((task) => [task.taskId, networkingOfTask(task, "")]));
  return routesOf(
    // The daemon answers for its own tasks as a manager does for those of the cluster.
    { manager: node, node },
    {
      "GET /containers/json": async (_cluster, call) => {
        const filters = filtersOf(call, FILTERS);
        const wanted = Object.entries(filters.labels());
        const shown = (await listTasks(node())).filter((task) => {
          const labels = labelsOf(task);
          return (
            (isOn(call, "all") || filters.get("status").length > 0 || stateOf(task) === "running") &&
            // A process has no annotations.
            filters.get("annotation").length === 0 &&
            filters.allows("status", stateOf(task)) &&
            anyOf(filters.get("id"), (one) => task.id.startsWith(one)) &&
            anyOf(filters.get("name"), (one) => `/${containerName(task)}`.includes(one)) &&
            wanted.every(([key, value]) => key in labels && (value === "" || labels[key] === value))
          );
        });
        const known = await networkingOf("");
        const summaries = shown.map((task) => {
          const networking = known.get(task.id);
          return networking ? summaryToJson(summaryOf(task), networking, []) : summaryOf(task);
        });
        return { status: 200, body: summaries.filter(containerRule(filters)) };
      },
      "GET /containers/{id}/json": async (_cluster, call) => {
        const task = await find(node(), call.params.id!);
        const networking = (await networkingOf(task.id)).get(task.id);
        const details = detailsOf(task);
        return { status: 200, body: networking ? containerToJson(details, networking, call.version) : details };
      },
      "GET /containers/{id}/logs": async (cluster, call) => {
        const { id } = await find(node(), call.params.id!);
        return logHandlers["GET /tasks/{id}/logs"]!(cluster, { ...call, params: { id } });
      },
      "POST /containers/{id}/stop": (_cluster, call) => stop(node(), call.params.id!, false),
      "POST /containers/{id}/kill": (_cluster, call) => {
        const signal = (call.query.get("signal") || "KILL").toUpperCase().replace(/^SIG/, "");
        return stop(node(), call.params.id!, signal === "KILL" || signal === "9");
      },
    },
  );
}

async function stop(node: Connection, given: string, kill: boolean) {
  const task = await find(node, given);
  if (stateOf(task) !== "running") return { status: 304 };
  await node.call(LocalNodeService.stopTask, { taskId: task.id, kill }, STOP_TIMEOUT_MS);
  return { status: 204 };
}

/** Finds a task by its id, its container name or a prefix of its id. @throws ApiError with Docker's messages, which clients match */
async function find(node: Connection, given: string): Promise<Task> {
  const name = given.replace(/^\//, "");
  const tasks = await listTasks(node);
  const exact = tasks.find((task) => task.id === name || containerName(task) === name);
  if (exact) return exact;
  const [found, other] = tasks.filter(({ id }) => id.startsWith(name));
  if (other) throw new ApiError(400, `Multiple IDs found with provided prefix: ${name}`);
  if (!found) throw new ApiError(404, `No such container: ${given}`);
  return found;
}

function anyOf(wanted: readonly string[], fits: (one: string) => boolean): boolean {
  return wanted.length === 0 || wanted.some(fits);
}
