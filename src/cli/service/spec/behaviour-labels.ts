/** Reads the flags that tswarm stores as labels of the service, since SwarmKit has no fields for them. */

import type { Command } from "commander";
import { PRE_START_LABEL, writePreStart } from "../../../model/hooks/pre-start.js";
import { PLATFORMS_LABEL, PROGRESS_DEADLINE_LABEL, STRATEGY_LABEL } from "../../../model/labels/spec-labels.js";
import { ALGORITHM_LABEL, ALGORITHMS, PREFER_LABEL, PREFERENCES } from "../../../model/network/load-balancing.js";
import {
  DNS_STARTING_TASKS_LABEL,
  DRAIN_TIMEOUT_FORM,
  DRAIN_TIMEOUT_LABEL,
  parseDrainTimeout,
} from "../../../model/network/service-traffic.js";
import { shellOperator } from "../../../model/text/split-words.js";
import { AT_MOST_ONE_LABEL, PER_NODE, PINNED, VOLUME_SCOPE_LABEL } from "../../../model/volumes/volume-use.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { oneOf } from "../../values/amount.js";
import { durationMs, formatDuration, parseDuration } from "../../values/duration.js";
import { parseWords } from "../../values/shell-words.js";
import { type NamedValues, withChanges } from "./named-values.js";
import { parsePlatforms, platformText } from "./platforms.js";

export { PROGRESS_DEADLINE_LABEL, STRATEGY_LABEL };

/** Adds the flag that chooses how the scheduler ranks nodes for this service. */
export function addPlacementStrategyFlag(command: Command): void {
  command.option(
    "--placement-strategy <strategy>",
    "Spread tasks across nodes, or fill one node after another (spread, binpack; default: the cluster's)",
  );
}

/** Adds the flag that limits how long an update may go without progress. */
export function addProgressDeadlineFlag(command: Command): void {
  command.option(
    "--update-progress-deadline <duration>",
    "Fail an update that makes no progress for this long (default: 10m; 0 to disable)",
  );
}

/** Adds the flags that say whether tasks stay with their volumes, and whether they may overlap. */
export function addVolumeFlags(command: Command): void {
  command
    .option(
      "--volume-scope <scope>",
      "Where volumes live (pinned: tasks stay on the node that has their volume; per-node: each node has its own volume, as for caches; default: pinned)",
    )
    .option(
      "--at-most-one",
      "Start a new task only when the task that it replaces is known to have stopped (default with a pinned volume, and for databases)",
    )
    .option("--no-at-most-one", "Allow an old and a new task to overlap, even on a pinned volume");
}

/** Adds the flag for commands that must succeed before a version's tasks start. */
export function addPreStartFlag(command: Command): void {
  command.option(
    "--pre-start <command>",
    'Command to run once before the tasks of each new version, such as a migration (repeatable; "" for none)',
    repeated,
  );
}

/** Adds the flags that say how traffic reaches tasks, also while they start and stop. */
export function addTrafficFlags(command: Command): void {
  command
    .option(
      "--load-balancer-algorithm <name>",
      "How a task is chosen for a connection (round-robin, source-hash, or least-connections with IPVS; default: round-robin)",
    )
    .option(
      "--load-balancer-prefer <node>",
      "Whether a node prefers its own tasks for a connection (any-node, same-node; default: any-node)",
    )
    .option(
      "--drain-timeout <duration>",
      "How long a stopping task may finish its open connections, if another task can take the new ones (default: 15s)",
    )
    .option("--dns-starting-tasks", "List tasks in DNS before they are healthy, for peer discovery")
    .option("--no-dns-starting-tasks", "List only running tasks in DNS (the default)");
}

/** Reads the flags of this module, and --platform. @throws UsageError */
export function readBehaviourLabels(flags: FlagReader): (labels: NamedValues) => Record<string, string> {
  const platforms = flags.has("--platform") ? parsePlatforms(flags.texts("--platform"), "--platform") : undefined;
  const changes: Readonly<Record<string, string | undefined>> = {
    [PROGRESS_DEADLINE_LABEL]: flags.value("--update-progress-deadline", parseDeadline),
    [STRATEGY_LABEL]: flags.value("--placement-strategy", oneOf("spread", "binpack")),
    [VOLUME_SCOPE_LABEL]: flags.value("--volume-scope", oneOf(PINNED, PER_NODE)),
    [AT_MOST_ONE_LABEL]: flags.switched("--at-most-one")?.toString(),
    [PRE_START_LABEL]: readSteps(flags),
    [ALGORITHM_LABEL]: flags.value("--load-balancer-algorithm", oneOf(...ALGORITHMS)),
    [PREFER_LABEL]: flags.value("--load-balancer-prefer", oneOf(...PREFERENCES)),
    [DRAIN_TIMEOUT_LABEL]: flags.value("--drain-timeout", checkedDrainTimeout),
    [DNS_STARTING_TASKS_LABEL]: flags.switched("--dns-starting-tasks")?.toString(),
    [PLATFORMS_LABEL]: platforms === "any" ? "" : platforms?.map(platformText).join(","),
  };
  return (labels) => withChanges(labels, changes);
}

/** Reads a deadline in whole milliseconds, as the cluster expects it. */
function parseDeadline(text: string, flag: string): string {
  const ms = durationMs(parseDuration(text, flag));
  return ms === 0 ? "0" : formatDuration({ seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 });
}

/** Returns the label for --pre-start: undefined without the flag, and empty to remove the steps. */
function readSteps(flags: FlagReader): string | undefined {
  const commands = flags.valuesIfGiven("--pre-start", parseStep)?.filter((words) => words.length > 0);
  return commands && (commands.length > 0 ? writePreStart(commands.map((command) => ({ command }))) : "");
}

/** Splits a step's command. What only a shell understands is refused: `a && b` would pass without running b. @throws UsageError */
function parseStep(text: string, flag: string): readonly string[] {
  const words = parseWords(text, flag);
  if (/^\s*\[\s*["{]/.test(text)) {
    throw new UsageError(
      `${flag}: expected a command line, not JSON; use the label ${PRE_START_LABEL} for a list of steps`,
    );
  }
  const operator = shellOperator(text);
  if (operator === undefined) return words;
  throw new UsageError(
    `${flag}: the command does not run in a shell, so ${operator} would be an argument; use "sh -c '…'", or repeat the flag for each command`,
  );
}

function checkedDrainTimeout(text: string, flag: string): string {
  if (parseDrainTimeout(text) !== undefined) return text;
  throw new UsageError(`${flag}: ${JSON.stringify(text)} is not ${DRAIN_TIMEOUT_FORM}`);
}
