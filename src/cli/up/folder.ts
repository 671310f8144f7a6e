/** The stage of `tsctl up` that plans how the mounted paths of a project reach the nodes, and asks what is unclear. */

import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import { DECISIONS, type PathDecision, type RecordEdit } from "../../model/stacks/stack-record.js";
import { quote } from "../../model/text/shell-quote.js";
import type { Stack } from "../../rollout/stack.js";
import { type Checkout, openCheckout } from "../../stacks/project/checkout.js";
import { withComparisons } from "../../stacks/project/conflicts.js";
import { precedentOf, readEarlier } from "../../stacks/project/earlier-mounts.js";
import { goneVolumes, withoutGone } from "../../stacks/project/facts.js";
import type { PathLine } from "../../stacks/project/mount-edits.js";
import { pathOfName } from "../../stacks/project/names.js";
import { compareWithNode, updateOnNode } from "../../stacks/project/node-files.js";
import { observeCluster } from "../../stacks/project/observe.js";
import { OWNERS_FLAG } from "../../stacks/project/owners.js";
import type { PathQuestion } from "../../stacks/project/path-stores.js";
import { findUses } from "../../stacks/project/path-uses.js";
import { planFolder } from "../../stacks/project/plan.js";
import { repeated } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { visible } from "../render/table.js";
import { markAnswers } from "../short-help.js";
import { Answers } from "../volume/restore-questions.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";
import { folderOnNode } from "./takeover.js";

const MEANINGS: Readonly<Record<PathDecision, string>> = {
  follow: "follow it: send your copy again at each deployment (for configuration or code)",
  "copy-once": "copy it once: later deployments do not overwrite it (for the application's data)",
  "start-empty": "start empty: send none of these files",
};
/** One long path does not push the texts of all others aside. */
const MAX_ALIGNED = 30;

export function addFolderFlags(command: Command): void {
  command
    .option(
      "--follow <path>",
      "For a bind mount, also send the files that git does not track, at each deployment; or overwrite a file that differs on the node (repeatable)",
      repeated,
    )
    .option(
      "--keep <path>",
      "Keep the node's version of a bind-mounted path, and stop comparing it with yours (repeatable)",
      repeated,
    )
    .option(
      "--copy-once <path>",
      "For a writable bind mount, copy the files that git does not track into its new volume, once (repeatable)",
      repeated,
    )
    .option(
      "--start-empty <path>",
      "For a writable bind mount, do not send the files that git does not track (repeatable)",
      repeated,
    )
    .option(
      OWNERS_FLAG,
      "When run on a manager, deploy bind-mounted files with the owners that they have in this folder",
    )
    .option(
      EMPTY_VOLUMES_FLAG,
      "Deploy even if the earlier data of a volume or bind mount is lost or is in another folder, and start without that data",
    );
  markAnswers(command, "--follow", "--keep", "--copy-once", "--start-empty", OWNERS_FLAG, EMPTY_VOLUMES_FLAG);
}

/** @throws CommandError */
export async function planProjectFolder(loaded: Stack, context: ProjectFacts): Promise<StageResult> {
  const { invocation, connection, basis } = context;
  const directory = context.stored.project.projectDirectory;
  const inPlace = folderOnNode(context.takeover);
  const { terminal, settings, flags } = invocation;
  const checkout = openCheckout(directory, terminal.env);
  const { decisions, keeps } = readDecisions(new FlagReader(flags), checkout);
  const earlier = await readEarlier(connection, basis.record, context.deployed);
  const { uses, obstacles } = findUses(loaded, checkout, directory, precedentOf(earlier, inPlace));
  const takesOwners = flags.takeOwners === true;
  const hasFiles = uses.length > 0 || Boolean(loaded.payloadSources?.length) || takesOwners;
  const ownNodeId = hasFiles ? context.ownNodeId : undefined;
  const found = await observeCluster(connection, loaded, uses, { inPlace, ownNodeId }, earlier);
  const facts = flags.allowEmptyVolumes ? withoutGone(found) : found;
  const given = { ...loaded, obstacles: [...(loaded.obstacles ?? []), ...obstacles] };
  const project = { checkout, facts, uses, decisions, keeps, ownNodeId, inPlace, takesOwners };
  let plan = planFolder(given, project);
  if (plan.questions.length > 0 && terminal.input.isTerminal && !plan.stack.obstacles?.length) {
    const answers = new Answers(terminal);
    for (const question of plan.questions) decisions.set(question.path, await ask(answers, question));
    plan = planFolder(given, project);
  }
  const comparisons = await Promise.all(plan.followed.map((one) => compareWithNode(connection, given.name, one)));
  const { stack, lines, recorded, updates } = withComparisons(plan, comparisons);
  const withPaths: RecordEdit = (record) => ({ ...record, paths: recorded });
  return {
    stack: { ...stack, obstacles: [...(stack.obstacles ?? []), ...plan.questions.map(refusalOf)] },
    pins: plan.pins,
    paths: lines,
    edits: { atBegin: withPaths, isRequired: true },
    async prepareNodes() {
      const gone = flags.allowEmptyVolumes ? goneVolumes(found) : [];
      for (const name of gone) {
        const nodeId = found.pins.get(name)?.nodeId;
        if (nodeId) await connection.call(VolumePinsService.forgetCopy, { name, nodeId }, settings.longTimeoutMs);
      }
      // What follows lasts even if nothing is submitted, and so must its record.
      const hasEdits = !isDeepStrictEqual(recorded.edits, earlier.recorded.edits);
      if (hasEdits || plan.pins.length > 0 || inPlace) await basis.storeNow(withPaths);
      for (const pin of plan.pins) await connection.call(VolumePinsService.pin, pin, settings.longTimeoutMs);
      // Files are replaced after the edits are counted, so that tasks restart even if the command is interrupted.
      const report = (text: string): void => printNotes(terminal, [text]);
      for (const update of updates) await updateOnNode(connection, stack.name, update, report);
    },
  };
}

/** Paths count from the project's folder, as those in its files do. @throws UsageError */
function readDecisions(
  flags: FlagReader,
  checkout: Checkout,
): { decisions: Map<string, PathDecision>; keeps: string[] } {
  const said = new Map<string, PathDecision | "keep">();
  for (const flag of [...DECISIONS, "keep"] as const) {
    for (const name of flags.values(`--${flag}`, nonEmpty)) {
      const path = checkout.real(pathOfName(name, checkout));
      const other = said.get(path) ?? flag;
      if (other !== flag)
        throw new UsageError(`--${other} and --${flag} cannot both be used for ${name}; choose one of the two flags`);
      said.set(path, flag);
    }
  }
  return {
    decisions: new Map([...said].flatMap(([path, flag]) => (flag === "keep" ? [] : [[path, flag]]))),
    keeps: [...said].flatMap(([path, flag]) => (flag === "keep" ? path : [])),
  };
}

/** Asks what becomes of a path. Each answer is wrong for some content, so none is a default. @throws CommandError */
async function ask(answers: Answers, { name, reason, choices }: PathQuestion): Promise<PathDecision> {
  const offers = choices.map((one) => `  ${one[0]}  ${MEANINGS[one]}\n`).join("");
  const letters = choices.map((one) => one[0]).join("/");
  const answer = await answers.ask(`${visible(`${name} ${reason}`)}\n${offers}What shall become of it? [${letters}] `);
  const choice = answer && choices.find((one) => one.startsWith(answer.toLowerCase()));
  if (!choice)
    throw new CommandError(
      `nothing was changed: the question about ${name} got no valid answer; run the command again, and answer ${choices.map((one) => `${one[0]} (${one})`).join(" or ")}`,
    );
  return choice;
}

const PURPOSES: Readonly<Record<PathDecision, string>> = {
  follow: "send that content to the cluster at each deployment",
  "copy-once": "copy that content into the volume only once",
  "start-empty": "leave that content out of the volume",
};

function refusalOf({ name, reason, choices }: PathQuestion): string {
  const offers = choices.map((one) => `to ${PURPOSES[one]}, add --${one} ${quote(name)}`);
  return `${name} ${reason}; ${offers.join("; ")}`;
}

/** Prints what becomes of each path. @param stages their lines, which replace the earlier ones for the same path */
export function showPaths({ terminal, settings, flags }: Invocation, stages: readonly (readonly PathLine[])[]): void {
  const lines = stages.reduce(
    (earlier, later) => [...earlier.filter(([path]) => !later.some(([other]) => other === path)), ...later],
    [],
  );
  if (flags.dryRun === true && settings.format !== "json") terminal.write(pathsText(lines));
  else if (flags.quiet !== true) terminal.writeError(pathsText(lines));
}

function pathsText(lines: readonly PathLine[]): string {
  const width = Math.max(0, ...lines.map(([path]) => path.length).filter((length) => length <= MAX_ALIGNED));
  return lines.map(([path, text]) => `${visible(`${path.padEnd(width)}  ${text}`)}\n`).join("");
}
