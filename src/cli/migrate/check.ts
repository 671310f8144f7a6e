import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isRefusal, type Remark } from "../../migrate/check/findings.js";
import { MigrationFolder } from "../../migrate/move/move-folder.js";
import { commandFor, SIDE_NAMES } from "../../migrate/move/steps.js";
import { hostOrder, hostsOf, isUp } from "../../migrate/order.js";
import type { Side, Survey } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";
import { nodeName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { thisHost } from "./context.js";
import { clientLines, type DockerClients, dockerClients } from "./docker-clients.js";
import { findingLines, indented, proseWidth } from "./findings-text.js";
import { surveyFrom } from "./look.js";
import { roleOf, unfinishedMigration } from "./status-text.js";

/** The checks need the native bindings, and help and completion must work without those. */
const loadChecks = () => import("../../migrate/check/assess.js");

/** Defines `tsctl migrate check`. */
export const MIGRATE_CHECK_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--back", "Check the migration back to Docker instead")
      .option("--this-host", "Check only this host and its firewall, which also works on a worker");
  },
  async run(invocation) {
    const host = await thisHost(invocation);
    try {
      return await check(invocation, host, invocation.flags.back === true ? "docker" : "tswarm");
    } finally {
      host.engine.close();
    }
  },
};

async function check(invocation: Invocation, host: ThisHost, goal: Side): Promise<number> {
  if (host.record) throw new CommandError(unfinishedMigration(host.record));
  if (!host.side) throw new CommandError("this host is in no swarm; run the check on a manager of Docker's swarm");
  const survey = await surveyFrom(host);
  if (invocation.flags.thisHost === true) return checkThisHost(invocation, host, goal, survey);
  const { assessHost, assessMigration } = await loadChecks();
  const { restoreFindings } = await import("../../migrate/move/prepare.js");
  if (!survey) {
    const findings = host.side === goal ? [] : await assessHost(host, goal);
    if (invocation.settings.format !== "json") print(invocation, findingLines(findings, columnsOf(invocation)));
    throw new CommandError(
      "this host is a worker, which cannot see the cluster; run the check on a manager, or add --this-host to check only this host",
    );
  }
  const isRestore = goal === "docker" && host.side === "tswarm" && hostsOf(survey).length === 1;
  const findings = [
    ...(await assessMigration(survey, host, goal)),
    ...(isRestore
      ? restoreFindings(survey, new MigrationFolder(host.daemon!.stateDir), { goal, discardsChanges: false })
      : []),
  ];
  const order = hostOrder(survey, goal);
  const canMove = !findings.some(isRefusal);
  const clients = dockerClients(host);
  if (invocation.settings.format === "json") {
    printJson(invocation, { goal, canMove, findings, order: order.map(nodeName), clients });
  } else {
    print(invocation, reportLines(findings, order, goal, clients, columnsOf(invocation)));
  }
  return canMove ? ExitCode.success : ExitCode.failure;
}

async function checkThisHost(
  invocation: Invocation,
  host: ThisHost,
  goal: Side,
  survey: Survey | undefined,
): Promise<number> {
  const { assessHost } = await loadChecks();
  const node = survey?.nodes.find(({ id }) => id === host.nodeId);
  const findings = host.side === goal ? [] : await assessHost(host, goal, survey && node && { survey, node });
  const canMove = !findings.some(isRefusal);
  const found = findingLines(findings, columnsOf(invocation));
  const verdict = canMove ? "Nothing on this host prevents its move." : refusalCount(findings);
  if (invocation.settings.format === "json") printJson(invocation, { goal, canMove, findings });
  else if (host.side === goal) print(invocation, [`This host already runs ${SIDE_NAMES[goal]}.`]);
  else print(invocation, [...found, ...(found.length > 0 ? [""] : []), verdict]);
  return canMove ? ExitCode.success : ExitCode.failure;
}

function refusalCount(findings: readonly Remark[]): string {
  const { length } = findings.filter(isRefusal);
  return `${length === 1 ? "1 problem prevents" : `${length} problems prevent`} the move.`;
}

function reportLines(
  findings: readonly Remark[],
  order: readonly Node[],
  goal: Side,
  clients: DockerClients | undefined,
  columns: number,
): readonly string[] {
  const [first] = order;
  if (!first) return [`All hosts already run ${SIDE_NAMES[goal]}.`];
  const width = proseWidth(columns);
  const number = (at: number) => `  ${`${at + 1}.`.padStart(`${order.length}.`.length)} `;
  const hosts = order.flatMap((node, at) =>
    indented(number(at), `${nodeName(node)} (${roleOf(node)}${isUp(node) ? "" : ", down"})`, width),
  );
  const verdict = findings.some(isRefusal)
    ? refusalCount(findings)
    : `Nothing prevents the move. Run "${commandFor(goal)}" on ${nodeName(first)}.`;
  const found = findingLines(findings, columns);
  const advice = clientLines(clients, goal, width);
  return [
    "Order of the hosts:",
    ...hosts,
    "",
    ...advice,
    ...(advice.length > 0 ? [""] : []),
    ...found,
    ...(found.length > 0 ? [""] : []),
    ...indented("", verdict, width),
  ];
}

function columnsOf({ terminal }: Invocation): number {
  return terminal.outputColumns() ?? 0;
}

function print({ terminal }: Invocation, lines: readonly string[]): void {
  terminal.write(lines.map((line) => `${line}\n`).join(""));
}
