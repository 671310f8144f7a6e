/**
 * Routes that add the cluster's networks to what the engine says of its containers, those of tasks and standalone ones. The engine knows a task's
 * container as one without a network. A container is matched with its task by a label, because it may ask before its start has been reported.
 */

import type { AttachedContainer } from "../../../api/generated/tswarm/v1/attachment.js";
import type { TaskNetworks } from "../../../api/generated/tswarm/v1/local_networks.js";
import { HOSTNAME_LABEL } from "../../../model/labels/task-label.js";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { Filters, parseFilters } from "../../swarm/filters.js";
import { type Backends, bodyOf, engineBody } from "../backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { asUnderCompose, exposedByFile, listRunning, shownName, withNameLabel } from "../views/compose-containers.js";
import { containerRule, OWN_FILTERS } from "../views/container-filters.js";
import { EngineFacts } from "../views/engine-facts.js";
import { withNetworkStatistics } from "../views/network-statistics.js";
import type { NodeNetworks } from "../views/node-networks.js";
import { versionOf } from "./attached-networks.js";
import {
  containerToJson,
  type InspectedContainer,
  isUp,
  type ListedContainer,
  type Networking,
  networkingOfTask,
  summaryToJson,
  taskIdOf,
  withoutAgentMounts,
} from "./container-json.js";

/** Containers of earlier releases have the first twelve characters of their task's id as their hostname. */
const EARLIER_HOSTNAME = /^[0-9a-z]{12}$/;

/** Each value of the filter `name` costs a request to the engine, to find it as a `container_name`. */
const MAX_NAMES = 32;

export function viewRoutes({ engine }: Backends, node: NodeNetworks): readonly ServerRoute[] {
  const facts = new EngineFacts(engine);
  return [
    {
      method: "GET",
      path: "/containers/{id}/json",
      async handle(call) {
        const inspected = await inspect(call, call.query.toString());
        if (!inspected) return TO_ENGINE;
        const found = asUnderCompose(inspected);
        const firstTaskId = taskIdOf(found.Config.Labels);
        const taskId = taskIdOf(found.Config.Labels, inspected.Name);
        const isOwn = found.HostConfig.Runtime === OCI_RUNTIME;
        const [standalone, tasks, Runtime] = await Promise.all([
          node.standalone(),
          taskId === "" ? [] : node.tasks(taskId),
          isOwn ? facts.defaultRuntime() : found.HostConfig.Runtime,
        ]);
        const networking = (await networkingFinder(standalone, tasks))(found, taskId);
        const shown = networking ? containerToJson(found, networking, call.version) : found;
        const HostConfig = { ...withoutAgentMounts(shown.HostConfig, firstTaskId), Runtime };
        return { status: 200, body: { ...withoutAgentMounts(shown, firstTaskId), HostConfig } };
      },
    },
    {
      method: "GET",
      path: "/containers/json",
      async handle(call) {
        const [standalone, tasks] = await Promise.all([node.standalone(), node.tasks()]);
        if (standalone.length + tasks.length === 0) return TO_ENGINE;
        const { listed, select } = await list(call);
        const find = await networkingFinder(standalone, tasks);
        const all = listed.map((one) => ({ one, networking: find(one, taskIdOf(one.Labels, one.Names[0])) }));
        const ids = all.filter(({ one, networking }) => networking && isUp(one)).map(({ one }) => one.Id);
        const exposed = await facts.exposedPorts(ids);
        const shown = all.map(({ one, networking }) => {
          const ports = [...(exposed.get(one.Id) ?? []), ...exposedByFile(one.Labels)];
          const whole = networking ? summaryToJson(one, networking, ports) : one;
          const name = shownName(one.Labels, isUp(one));
          return withoutAgentMounts(name ? { ...whole, Names: [name, ...one.Names] } : whole, taskIdOf(one.Labels));
        });
        return { status: 200, body: select(shown) };
      },
    },
    {
      method: "GET",
      path: "/containers/{id}/stats",
      async handle(call) {
        const found = await inspect(call, "");
        if (!found || found.HostConfig.NetworkMode === "host") return TO_ENGINE;
        const isAttached = async () => (await node.standalone()).some(({ containerId }) => containerId === found.Id);
        if (found.HostConfig.Runtime !== OCI_RUNTIME && !(await isAttached())) return TO_ENGINE;
        const path = `${versionOf(call)}/containers/${found.Id}`;
        const { signal } = call;
        const stream = withNetworkStatistics(
          () => engine.stream({ method: "GET", url: `${path}/stats?${call.query}`, signal }),
          found.State.Pid,
          async () => (await inspect({ ...call, params: { id: found.Id } }, ""))?.State.Pid ?? 0,
        );
        return { status: 200, contentType: "application/json", stream };
      },
    },
  ];

  /** Inspects the container of a path. @returns undefined when the engine has none */
  async function inspect(call: ServerCall, query: string): Promise<InspectedContainer | undefined> {
    const ask = async (name: string) => {
      const url = `${versionOf(call)}/containers/${encodeURIComponent(name)}/json?${query}`;
      const answer = await engine.request({ method: "GET", url, signal: call.signal });
      return answer.status === 404 ? undefined : bodyOf<InspectedContainer>(answer);
    };
    const given = call.params.id!;
    const found = await ask(given);
    if (found || !EARLIER_HOSTNAME.test(given)) return found;
    // A kept host name looks like an id too, and programs inspect it to find their own container.
    const [named] = await listRunning(engine, { label: [`${HOSTNAME_LABEL}=${given}`] });
    if (named) return ask(named.Id);
    const container = (await node.tasks(given))[0]?.container;
    const ofTask = container && (await ask(container.containerId || container.name));
    return ofTask?.Config.Hostname === given ? ofTask : undefined;
  }

  /** Returns a function that finds what tswarm has given a container; undefined for one that has only the engine's networks. */
  async function networkingFinder(standalone: readonly AttachedContainer[], tasks: readonly TaskNetworks[]) {
    const bridgeId = tasks.some(({ container }) => container?.networks.length === 0) ? await facts.bridgeId() : "";
    const containers = new Map(standalone.map((container) => [container.containerId, container]));
    const byId = new Map(tasks.map((task) => [task.taskId, task]));
    return (found: Pick<ListedContainer, "Id" | "HostConfig">, taskId: string): Networking | undefined => {
      const container = containers.get(found.Id);
      if (container) return { container };
      // The engine itself attaches the tasks on `host` and `bridge`.
      const task = found.HostConfig.NetworkMode === "none" ? byId.get(taskId) : undefined;
      return task && networkingOfTask(task, bridgeId);
    };
  }

  /**
   * Lists containers by the filters that the engine can apply.
   * @returns `select` applies the others, and then the limit
   */
  async function list(call: ServerCall) {
    const ask = async (changes: Readonly<Record<string, string>>) => {
      const query = new URLSearchParams({ ...Object.fromEntries(call.query), ...changes });
      const url = `${versionOf(call)}/containers/json?${query}`;
      return (await engineBody<readonly ListedContainer[]>(engine, { ...call, url })) ?? [];
    };
    if (![...OWN_FILTERS, "name"].some((key) => call.query.get("filters")?.includes(`"${key}"`))) {
      return { listed: await ask({}), select: (shown: readonly ListedContainer[]) => shown };
    }
    const limit = Number(call.query.get("limit"));
    // The engine refuses what is malformed, in its own words.
    await ask({ size: "0" });
    const filters = parseFilters(call);
    const others = Object.fromEntries([...filters].filter(([key]) => !OWN_FILTERS.includes(key)));
    const passes = containerRule(new Filters(filters));
    // With a limit, stopped containers count too.
    const listed = [...(await ask({ filters: JSON.stringify(others), ...(limit > 0 && { limit: "0", all: "1" }) }))];
    const { name: patterns = [], ...withoutNames } = others;
    for (const pattern of patterns.slice(0, MAX_NAMES)) {
      const named = await ask({
        filters: JSON.stringify(withNameLabel(pattern.replace(/^\^?\/?|\$$/g, ""), withoutNames)),
      });
      listed.push(...named.filter((one) => isUp(one) && !listed.some(({ Id }) => Id === one.Id)));
    }
    return {
      listed,
      select: (shown: readonly ListedContainer[]) => shown.filter(passes).slice(0, limit > 0 ? limit : undefined),
    };
  }
}
