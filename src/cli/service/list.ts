import type { Command } from "commander";
import {
  ControlService,
  type ListServiceStatusesResponse_ServiceStatus as ServiceStatus,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { whyStepsAreSkipped } from "../../model/hooks/pre-start.js";
import { openAddresses, pendingRestrictions } from "../../model/ports/open-addresses.js";
import { type AddressesOf, restrictsPorts } from "../../model/ports/publish-label.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { viewerLabels } from "../../model/secrets/viewer-forms.js";
import { mayFinish } from "../../model/stacks/runs-once.js";
import { countsAsRunning } from "../../model/updates/awaited-checks.js";
import { containerOf, runtimeName } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { SERVICE_FILTERS } from "../../operations/filters.js";
import { idleState } from "../../operations/jobs/wording.js";
import { byName, listNodes, listServices, listTasks, serviceMode, serviceName } from "../../operations/objects.js";
import { tasksNotLost } from "../../operations/snapshot/leaderless.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { addFilterFlag, addListFlags, printList, printRemarks, shortId } from "../render/list.js";
import { updateState } from "../render/words.js";
import { silenceRemarks, silentTasks } from "../task/silent-tasks.js";
import { readFilters } from "../values/filter.js";
import { formatPorts, protocolName, publishModeName } from "../values/port.js";
import { portWarnings } from "./port-warnings.js";
import { hostsCell, routedHosts } from "./route-text.js";
import { narrowRuntime, runtimeCell, runtimeText } from "./runtime-text.js";

interface Row {
  readonly service: Service;
  readonly counts: Counts;
}

/** Implements `tsctl service ls`. */
export const listServicesCommand: Action = async (invocation) => {
  const fits = readServiceFilter(invocation);
  const connection = await invocation.connect();
  await printServices(invocation, connection, (await listServices(connection)).filter(fits));
};

/** Defines `tsctl service ls` and its flags. */
export const SERVICE_LS_COMMAND: CommandDefinition = {
  configure: (command) => addServiceFilterFlag(addListFlags(command)),
  run: listServicesCommand,
};

/** Adds --filter to a command that lists services. */
export function addServiceFilterFlag(command: Command): Command {
  return addFilterFlag(command, "id, name, mode, runtime or label");
}

/** Reads --filter of a list of services. @throws UsageError */
export function readServiceFilter({ flags }: Invocation): (service: Service) => boolean {
  return readFilters(new FlagReader(flags).texts("--filter"), SERVICE_FILTERS);
}

/** Prints services in the form of every list of them, in the order of their names. */
export async function printServices(
  invocation: Invocation,
  connection: Connection,
  found: readonly Service[],
): Promise<void> {
  const services = found.toSorted((a, b) => byName(serviceName(a), serviceName(b)));
  const rows = invocation.flags.quiet === true ? services.map(withoutCounts) : await countTasks(connection, services);
  const isList = invocation.flags.quiet !== true;
  const nodes = isList && services.length > 0 ? await listNodes(connection) : [];
  const silent = await silentTasks(
    connection,
    nodes,
    services.map(({ id }) => id),
  );
  const silentOf = Map.groupBy(silent, ({ serviceId }) => serviceId);
  const serviceIds = services.filter(({ spec }) => isList && restrictsPorts(spec)).map(({ id }) => id);
  const tasks = serviceIds.length > 0 ? await listTasks(connection, { serviceIds }) : [];
  const open = (service: Service) => openAddresses(service, tasks);
  const portProblems = (service: Service) => [
    ...portWarnings(servicePorts(service), service.spec, nodes),
    ...pendingRestrictions(service, open(service)),
  ];
  const hostsText = ({ service: { spec } }: Row) =>
    invocation.flags.trunc === false ? routedHosts(spec).join(", ") : hostsCell(spec);
  await printList(invocation, {
    rows,
    id: ({ service }) => service.id,
    columns: [
      { title: "ID", priority: "low", value: ({ service }) => shortId(invocation, service.id) },
      { title: "NAME", value: ({ service }) => serviceName(service) },
      { title: "MODE", priority: "medium", value: ({ service }) => serviceMode(service) },
      { title: "REPLICAS", value: ({ service, counts }) => replicasText(service, counts) },
      {
        title: "RUNS",
        priority: "high",
        value: ({ service }) => runsCell(invocation, service),
        narrow: ({ service }, cells) => narrowRuntime(service.spec?.task, cells),
      },
      {
        title: "PORTS",
        priority: "always",
        holds: "list",
        value: ({ service }) => formatPorts(servicePorts(service), open(service)).join(", "),
      },
      ...(services.some(({ spec }) => routedHosts(spec).length > 0)
        ? [{ title: "HOSTS", priority: "high" as const, value: hostsText }]
        : []),
    ],
    fields: {
      Image: ({ service }) => {
        const image = containerOf(service.spec?.task)?.image ?? "";
        return invocation.flags.trunc === false ? image : image.replace(/@.*$/, "");
      },
    },
    json: ({ service, counts }) => ({
      id: service.id,
      name: serviceName(service),
      mode: serviceMode(service),
      running: counts.runningTasks,
      desired: counts.desiredTasks,
      completed: counts.completedTasks,
      runtime: runtimeName(service.spec?.task),
      runs: runtimeText(service.spec?.task),
      ports: portsJson(service, open(service)),
      virtualIps: (service.endpoint?.virtualIps ?? []).map(({ networkId, addr }) => ({ networkId, address: addr })),
      update: updateState(service),
      labels: viewerLabels(service.spec?.annotations?.labels ?? {}),
      portProblems: portProblems(service),
      ...(silentOf.has(service.id) && { silentTasks: silentOf.get(service.id)!.length }),
    }),
  });
  const remarks = services.flatMap((service) =>
    [...portProblems(service), whyStepsAreSkipped(service.spec) ?? []]
      .flat()
      .map((line) => `${serviceName(service)}: ${line}`),
  );
  printRemarks(
    invocation,
    [...silenceRemarks(nodes, silent, invocation.terminal.now()), ...remarks],
    "tsctl service ls",
  );
}

function portsJson(service: Service, addressesOf: AddressesOf): readonly object[] {
  return servicePorts(service).map((port) => ({
    published: port.publishedPort,
    target: port.targetPort,
    protocol: protocolName(port.protocol),
    mode: publishModeName(port.publishMode),
    ...(addressesOf(port) && { addresses: addressesOf(port) }),
  }));
}

/** The width of a command line in the table, in cells; a longer one would push the ports off the screen. */
const RUNS_CELLS = 40;

function runsCell(invocation: Invocation, { spec }: Service): string {
  return invocation.flags.trunc === false ? runtimeText(spec?.task) : runtimeCell(spec?.task, RUNS_CELLS);
}

/** Returns the ports with the numbers that the cluster chose; before it has chosen, those of the specification. */
export function servicePorts(service: Service) {
  const chosen = service.endpoint?.ports ?? [];
  return chosen.length > 0 ? chosen : (service.spec?.endpoint?.ports ?? []);
}

function withoutCounts(service: Service): Row {
  return { service, counts: NO_COUNTS };
}

async function countTasks(connection: Connection, services: readonly Service[]): Promise<Row[]> {
  if (services.length === 0) return [];
  const request = { services: services.map(({ id }) => id) };
  const { statuses } = await connection.call(ControlService.listServiceStatuses, request);
  const left = await tasksNotLost(connection);
  const seen = left
    ? statuses.map((one) => ({ ...one, runningTasks: left.get(one.serviceId)?.filter(countsAsRunning).length ?? 0 }))
    : statuses;
  const byId = new Map(seen.map((status) => [status.serviceId, status]));
  return services.map((service) => ({ service, counts: byId.get(service.id) ?? NO_COUNTS }));
}

export type Counts = Pick<ServiceStatus, "runningTasks" | "desiredTasks" | "completedTasks">;

export const NO_COUNTS: Counts = { runningTasks: 0, desiredTasks: 0, completedTasks: 0 };

/** Describes how many tasks run, in the words of `docker service ls`: `3/3`, `1/3 (0/3 completed)`, `2/2 (max 1 per node)`. */
export function replicasText(service: Service, counts: Counts): string {
  const { spec } = service;
  const { runningTasks, desiredTasks, completedTasks } = counts;
  const running = `${runningTasks}/${desiredTasks}`;
  if (isScheduled(service)) return `${running} (${idleState(spec)})`;
  switch (spec?.mode?.$case) {
    case "replicatedJob":
      return `${running} (${completedTasks}/${spec.mode.value.totalCompletions} completed)`;
    case "globalJob":
      // Nodes on which the job has completed no longer count as desired.
      return `${running} (${completedTasks}/${desiredTasks + completedTasks} completed)`;
    default: {
      if (completedTasks > 0 && mayFinish(spec)) return `${running} (${completedTasks} completed)`;
      const maxReplicas = spec?.task?.placement?.maxReplicas ?? 0;
      return maxReplicas > 0 ? `${running} (max ${maxReplicas} per node)` : running;
    }
  }
}
