/** Shows a service's own traffic, with which the tables of `tsctl net inspect SERVICE` begin. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { MissedName } from "../../api/generated/tswarm/v1/network_report.js";
import type { TaskListener } from "../../api/generated/tswarm/v1/task_traffic.js";
import { humanDuration } from "../../api/time.js";
import {
  type Call,
  callsOf,
  endText,
  FAILURES,
  isOnLoopback,
  listenersOf,
  listenerText,
  missedBy,
  totalOf,
} from "../../diagnosis/connections/calls.js";
import { isUnlistedName } from "../../diagnosis/connections/outside-names.js";
import { peerFinder } from "../../diagnosis/connections/peers.js";
import { connectionProblems } from "../../diagnosis/connections/problems.js";
import { refusedNames } from "../../diagnosis/connections/refused-calls.js";
import { type SampledTask, type Survey, surveyConnections } from "../../diagnosis/connections/survey.js";
import { namesFor } from "../../diagnosis/network/service-names.js";
import { shownTaskName } from "../../diagnosis/wording.js";
import { capital, counted } from "../../model/text/format.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { type ClusterSnapshot, snapshotOf } from "../../operations/snapshot/cluster-snapshot.js";
import { askForReports } from "../../operations/snapshot/node-reports.js";
import { causeLines, NEXT } from "../render/cause.js";
import { commandLines, wrapped } from "../render/paragraphs.js";
import { type Column, renderTable } from "../render/table.js";
import { listFacts } from "./cluster-facts.js";
import { proseLines } from "./prose.js";

/** The limit on the rows of each table without --all. */
const MAX_ROWS = 10;
const TIMEOUT_MS = 5000;

export interface ServiceTraffic {
  readonly snapshot: ClusterSnapshot;
  readonly service: Service;
  readonly survey: Survey;
}

export interface TrafficOptions {
  readonly all: boolean;
  readonly resolveNames: boolean;
  /** The width of the screen; undefined for a file or a pipe. */
  readonly columns: number | undefined;
  readonly nowMs: number;
}

/** @returns undefined when the service has just been removed */
export async function readTraffic(
  connection: Connection,
  serviceId: string,
  timeoutMs: number = TIMEOUT_MS,
): Promise<ServiceTraffic | undefined> {
  const objects = snapshotOf(await listFacts(connection));
  const service = objects.services.get(serviceId);
  if (!service) return undefined;
  const hosts = new Set(
    objects.tasksByService.get(serviceId)?.flatMap(({ nodeId }) => objects.nodes.get(nodeId) ?? []),
  );
  const [survey, reports] = await Promise.all([
    surveyConnections(connection, objects, [service], timeoutMs),
    askForReports(connection, hosts, timeoutMs),
  ]);
  return { snapshot: { ...objects, reports }, service, survey };
}

export function renderTraffic({ snapshot, service, survey }: ServiceTraffic, options: TrafficOptions): string {
  const tasks = survey.byService.get(service.id) ?? [];
  const peerOf = peerFinder(snapshot);
  const calls = callsOf(service, tasks, options.resolveNames ? peerOf : (name) => ({ kind: "outside", name }));
  const table = <Row>(columns: readonly Column<Row>[], rows: readonly Row[], none: string): string => {
    if (rows.length === 0) return tasks.length > 0 && none !== "" ? `  ${none}\n` : "";
    const shown = options.all ? rows : rows.slice(0, MAX_ROWS);
    const more =
      shown.length < rows.length ? `  and ${rows.length - shown.length} more (use --all to show them)\n` : "";
    return renderTable(columns, shown, { indent: 2, columns: options.columns }) + more;
  };
  const callers: Column<Call>[] = [
    { title: "CALLED BY", value: ({ from }) => from.name },
    { title: "PORT", value: ({ port, protocol }) => `${port}/${protocol}` },
  ];
  const callees: Column<Call>[] = [
    { title: "CALLS", value: ({ to, port, protocol }) => endText(to.name, port, protocol) },
  ];
  const problems = connectionProblems(snapshot, [service], survey, options.nowMs).map(({ summary, cause, command }) =>
    [...wrapped(`${capital(summary)}.`), ...causeLines(cause), ...commandLines(command, NEXT), ""].join("\n"),
  );
  return [
    table(listenerColumns(tasks), listenersOf(tasks), "It listens on no port."),
    table(
      [...callers, ...COUNTS],
      calls.filter(({ isIncoming }) => isIncoming),
      "No caller was seen.",
    ),
    table(
      [...callees, ...COUNTS],
      calls.filter(({ isIncoming }) => !isIncoming),
      "No outgoing connection was seen.",
    ),
    table(nameColumns("NAME NOT FOUND"), unknownNamesOf(snapshot, service), ""),
    table(nameColumns("NAME NOT IN ALLOW-TO"), refusedNames(snapshot, service, survey.refusals ?? []), ""),
    proseLines(remarks(snapshot, tasks, survey)),
    ...problems,
  ]
    .filter((block) => block !== "")
    .join("\n");
}

/** The name of a service without tasks counts as missed too, although it resolves. */
export function unknownNamesOf(snapshot: ClusterSnapshot, service: Service): readonly MissedName[] {
  const resolving = [...snapshot.services.values()].flatMap((other) =>
    other.endpoint?.virtualIps.length ? namesFor(service, other) : [],
  );
  return missedBy(snapshot, service).filter(
    ({ name }) => !resolving.includes(name) && !isUnlistedName(snapshot, service, name),
  );
}

function nameColumns(title: string): readonly Column<Pick<MissedName, "name" | "count" | "lastAgeMs">>[] {
  return [
    { title, value: ({ name }) => name },
    { title: "QUERIES", value: ({ count }) => String(count), align: "right" },
    { title: "LAST", value: ({ lastAgeMs }) => `${humanDuration(Math.max(1000, lastAgeMs))} ago` },
  ];
}

const COUNTS: readonly Column<Call>[] = [
  { title: "OPEN", value: ({ open }) => String(open), align: "right" },
  { title: "CLOSED", value: ({ closed }) => String(closed), align: "right" },
  {
    title: "FAILED",
    value: (call) => FAILURES.flatMap((how) => (call[how] > 0 ? `${call[how]} ${how}` : [])).join(", "),
  },
];

function listenerColumns(tasks: readonly SampledTask[]): readonly Column<TaskListener>[] {
  const having = (one: TaskListener): number =>
    tasks.filter(({ sample }) => sample.listeners.some((it) => listenerText(it) === listenerText(one))).length;
  return [
    {
      title: "LISTENS ON",
      value: (one) => `${listenerText(one)}${isOnLoopback(one) ? " (only within the task)" : ""}`,
    },
    { title: "TASKS", value: (one) => `${having(one)}/${tasks.length}` },
    { title: "BACKLOG", value: ({ protocol, queued, backlog }) => (protocol === "tcp" ? `${queued}/${backlog}` : "") },
    { title: "DROPPED", value: ({ drops }) => String(drops), align: "right" },
  ];
}

function remarks(
  snapshot: ClusterSnapshot,
  tasks: readonly SampledTask[],
  { unread, unasked }: Survey,
): readonly string[] {
  const totals = [
    [totalOf(tasks, "failedAttempts"), "failed attempt to connect", "failed attempts to connect"],
    [totalOf(tasks, "resets"), "connection reset", "connections reset"],
    [totalOf(tasks, "overflows"), "backlog overflow", "backlog overflows"],
    [totalOf(tasks, "refusedDatagrams"), "datagram to a closed port", "datagrams to closed ports"],
  ] as const;
  const failures = totals.flatMap(([count, one, many]) => (count > 0 ? `${count} ${count === 1 ? one : many}` : []));
  const omitted = tasks.reduce((sum, { sample }) => sum + sample.omittedFlows, 0);
  const reasons = [...new Set(unread.map(({ reason }) => reason))];
  const namesOf = (reason: string): string =>
    nameList(unread.flatMap((one) => (one.reason === reason ? shownTaskName(snapshot, one.task) : [])));
  return [
    ...(tasks.length + unread.length === 0 ? ["It has no running task, and so no connections."] : []),
    ...(failures.length > 0 ? [`Since its tasks started: ${failures.join(", ")}.`] : []),
    ...(omitted > 0 ? [`The nodes have left out ${counted(omitted, "peer")} with few connections.`] : []),
    ...(unasked > 0 ? [`${counted(unasked, "further task")} of it ${unasked === 1 ? "is" : "are"} not counted.`] : []),
    ...reasons.map((reason) => `The connections of ${namesOf(reason)} are not known: ${reason}.`),
  ];
}

/** Returns the keys that a node's entry in the JSON gets for the service's tasks on it. */
export function trafficJson({ snapshot, service, survey }: ServiceTraffic, nodeId: string): Record<string, unknown> {
  const peerOf = peerFinder(snapshot);
  const traffic = [...(survey.byService.get(service.id) ?? []), ...survey.unread].flatMap((one) => {
    if (one.task.nodeId !== nodeId) return [];
    const names = { taskId: one.task.id, task: shownTaskName(snapshot, one.task) };
    if (!("sample" in one)) return { ...names, error: one.reason };
    const { listeners, flows, omittedFlows, totals, gateways } = one.sample;
    const named = flows.map((flow) => ({ ...flow, peerName: peerOf(flow.peer, nodeId, gateways).name }));
    return { ...names, listeners, flows: named, omittedFlows, totals };
  });
  const missedNames = missedBy(snapshot, service).flatMap(({ taskId, name, count, lastAgeMs }) =>
    snapshot.tasks.get(taskId)?.nodeId === nodeId ? { name, count, lastAgeMs } : [],
  );
  return { traffic, missedNames };
}
