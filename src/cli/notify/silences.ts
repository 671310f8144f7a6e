/** Implements `tsctl silence add`, `ls` and `rm`. */
import { type Silence, SilenceScope, SilencesService } from "../../api/generated/tswarm/v1/silences.js";
import { durationOf, timestampMs, utcText } from "../../api/time.js";
import { findProblems } from "../../diagnosis/find-problems.js";
import { KINDS } from "../../diagnosis/kinds.js";
import { problemId } from "../../diagnosis/notifying/problem-id.js";
import { takeSnapshot } from "../../diagnosis/take-snapshot.js";
import { nodeSubject } from "../../diagnosis/wording.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { SILENCED_OBJECTS, scopeText } from "../../model/notifications/silence-scope.js";
import { readDuration } from "../../model/text/duration.js";
import type { Connection } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { findNode, findService, listServices, serviceName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { removeAction } from "../remove.js";
import { addListFlags, printChanged, printList } from "../render/list.js";

/** Defines `tsctl silence add` and its flags. */
export const SILENCE_ADD_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--node <node>", "Silence the problems of a node")
      .option("--stack <stack>", "Silence the problems of a stack")
      .option("--service <service>", "Silence the problems of a service")
      .option(
        "--problem <problem>",
        "Silence only the problems with this kind or key, as shown by tsctl why --format json",
      )
      .option("--for <duration>", "How long, such as 30m, 2h or 7d (at most 30d)")
      .option("--reason <text>", "Reason for the silence, which is shown with the problem");
  },
  helpText: `
Examples:
  tsctl silence add --node host2 --for 2h --reason "new disk"
  tsctl silence add --problem backup-fault --for 1d --reason "S3 moves"`,
  async run(invocation) {
    const flags = new FlagReader(invocation.flags);
    const text = (flag: string) => flags.value(flag, nonEmpty) ?? "";
    const [objectKind = "", another] = SILENCED_OBJECTS.filter((kind) => text(`--${kind}`) !== "");
    const problem = text("--problem");
    const reason = text("--reason");
    const duration = flags.value("--for", parseSpan);
    if (another)
      throw new UsageError(`--${objectKind} cannot be combined with --${another}; run the command once for each`);
    if (!objectKind && !problem) throw new UsageError("say what to silence: --node, --stack, --service or --problem");
    if (!duration) throw new UsageError("--for is required; say how long the silence lasts, such as 2h");
    if (!reason)
      throw new UsageError('--reason is required; say why you silence the notifications, such as --reason "new disk"');
    const connection = await invocation.connect();
    const scope = SilenceScope.fromPartial({
      objectKind,
      ...(objectKind && (await findObject(connection, objectKind, text(`--${objectKind}`)))),
      problem: problem && (await findProblem(connection, problem, objectKind, invocation.terminal.now())),
    });
    const request = { scope, reason, duration };
    const silence = await connection.call(SilencesService.addSilence, request);
    invocation.terminal.writeError(`${scopeText(silence)} is silenced until ${untilText(silence)}\n`);
    printChanged(invocation, [{ id: silence.id, name: silence.id }], "name");
  },
};

function parseSpan(text: string, flag: string) {
  const duration = /^\d{1,4}d$/.test(text) ? durationOf(Number.parseInt(text, 10) * 86_400_000) : readDuration(text);
  if (!duration) throw new UsageError(`${flag}: "${text}" is not a duration such as 30m, 2h or 7d`);
  return duration;
}

async function findObject(connection: Connection, kind: string, argument: string): Promise<Partial<SilenceScope>> {
  if (kind === "service") return { objectName: serviceName(await findService(connection, argument)) };
  if (kind === "node") {
    const { id, name } = nodeSubject(await findNode(connection, argument));
    return { objectName: name, nodeId: id };
  }
  const services = await listServices(connection);
  if (services.some(({ spec }) => spec?.annotations?.labels[STACK_LABEL] === argument)) return { objectName: argument };
  throw new NotFoundError(`no such stack: ${argument}`);
}

/** @param argument a kind, or the key or id of a present problem @returns the kind or the id */
async function findProblem(
  connection: Connection,
  argument: string,
  objectKind: string,
  nowMs: number,
): Promise<string> {
  if (Object.hasOwn(KINDS, argument)) return argument;
  const problems = findProblems(await takeSnapshot(connection), nowMs).flatMap((one) => [one, ...(one.parts ?? [])]);
  const found = problems.find((one) => one.key === argument || problemId(one) === argument);
  if (found && objectKind)
    throw new UsageError(
      `--${objectKind} cannot be combined with the key of a problem, which already names the object`,
    );
  if (found) return problemId(found);
  const kinds = [...new Set(problems.map(({ kind }) => kind))];
  const present =
    kinds.length > 0 ? `the current problems are of the kinds ${nameList(kinds)}` : "the cluster has no problems now";
  throw new NotFoundError(`--problem: no problem is named "${argument}"; ${present}`);
}

function untilText({ until }: Silence): string {
  return utcText(timestampMs(until));
}

/** Defines `tsctl silence ls` and its flags. */
export const SILENCE_LS_COMMAND: CommandDefinition = {
  configure: addListFlags,
  async run(invocation) {
    const connection = await invocation.connect();
    const { silences } = await connection.call(SilencesService.listSilences, {});
    await printList(invocation, {
      rows: [...silences].sort((a, b) => timestampMs(a.until) - timestampMs(b.until)),
      id: ({ id }) => id,
      columns: [
        { title: "ID", value: ({ id }) => id },
        { title: "SILENCED", value: scopeText },
        { title: "UNTIL", value: untilText },
        { title: "REASON", holds: "sentence", value: ({ reason }) => reason },
      ],
      json: rowJson,
    });
  },
};

/** The keys are documented and must not change. */
function rowJson({ id, scope, until, reason, author }: Silence): Record<string, unknown> {
  const { objectKind, objectName, problem } = scope!;
  return { id, objectKind, objectName, problem, until: new Date(timestampMs(until)).toISOString(), reason, author };
}

/** Defines `tsctl silence rm`. */
export const SILENCE_RM_COMMAND: CommandDefinition = {
  run: removeAction(async (connection, id) => {
    await connection.call(SilencesService.removeSilence, { id });
    return { id, name: id };
  }),
};
