/** Reads and changes the capabilities and limits of a task. */
import type { Command } from "commander";
import type { ContainerSpec_Ulimit as Ulimit } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { capabilityName, ULIMITS } from "../../../model/process/process-rules.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { oneOf } from "../../values/amount.js";
import { splitPair } from "../../values/pair.js";

export interface Rights {
  readonly capabilityAdd: readonly string[];
  readonly capabilityDrop: readonly string[];
  readonly ulimits: readonly Ulimit[];
}

export interface RightsEdit {
  readonly capabilityAdd: readonly string[];
  readonly capabilityDrop: readonly string[];
  readonly ulimits: { readonly add: readonly Ulimit[]; readonly remove: readonly string[] };
}

/** Adds the flags for the rights of processes to `create` or `update`. */
export function addRightsFlags(command: Command, of: "create" | "update"): void {
  command
    .optionsGroup("Capabilities and ulimits:")
    .option("--cap-add <capability>", "Add a Linux capability, such as NET_ADMIN, or ALL (repeatable)", repeated)
    .option("--cap-drop <capability>", "Drop a Linux capability (repeatable)", repeated);
  if (of === "create") {
    command.option("--ulimit <name=soft:hard>", "Set a ulimit, such as nofile=1024:2048 (repeatable)", repeated);
  } else {
    command
      .option("--ulimit-add <name=soft:hard>", "Add or update a ulimit (repeatable)", repeated)
      .option("--ulimit-rm <name>", "Remove a ulimit (repeatable)", repeated);
  }
}

/** Reads --cap-add, --cap-drop and --ulimit, or --ulimit-add and --ulimit-rm. @throws UsageError */
export function readRightsEdit(flags: FlagReader): RightsEdit {
  const capabilityAdd = flags.values("--cap-add", parseCapability);
  const capabilityDrop = flags.values("--cap-drop", parseCapability);
  const both = capabilityAdd.find((name) => capabilityDrop.includes(name));
  if (both !== undefined) throw new UsageError(`--cap-add: ${both} is also in --cap-drop; remove one of them`);
  const add = [...flags.values("--ulimit", parseUlimit), ...flags.values("--ulimit-add", parseUlimit)];
  const twice = add.find(({ name }, at) => add.findIndex((other) => other.name === name) < at);
  if (twice) throw new UsageError(`--ulimit: ${twice.name} is specified twice`);
  return { capabilityAdd, capabilityDrop, ulimits: { add, remove: flags.values("--ulimit-rm", oneOf(...ULIMITS)) } };
}

/** Changes the rights. A capability that is added is no longer dropped, and the reverse. @throws UsageError when a limit to remove does not exist */
export function editRights(current: Rights, { capabilityAdd, capabilityDrop, ulimits }: RightsEdit): Rights {
  const change = (list: readonly string[], add: readonly string[], remove: readonly string[]) => [
    ...list.filter((name) => !remove.includes(name) && !add.includes(name)),
    ...add,
  ];
  for (const name of ulimits.remove) {
    if (!current.ulimits.some((one) => one.name === name)) {
      throw new UsageError(`--ulimit-rm: the service has no ulimit ${name}`);
    }
  }
  const isGone = ({ name }: Ulimit) => ulimits.remove.includes(name) || ulimits.add.some((one) => one.name === name);
  return {
    capabilityAdd: change(current.capabilityAdd, capabilityAdd, capabilityDrop),
    capabilityDrop: change(current.capabilityDrop, capabilityDrop, capabilityAdd),
    ulimits: [...current.ulimits.filter((one) => !isGone(one)), ...ulimits.add],
  };
}

export function ulimitText({ name, soft, hard }: Ulimit): string {
  return `${name}=${soft}:${hard}`;
}

function parseCapability(text: string, flag: string): string {
  const name = capabilityName(text);
  if (!name) throw new UsageError(`${flag}: "${text}" is not a capability; use a name such as NET_ADMIN, or ALL`);
  return name;
}

/** Reads a limit: `nofile=1024` or `nofile=1024:2048`, with -1 for no limit. */
function parseUlimit(text: string, flag: string): Ulimit {
  const [name, value = ""] = splitPair(text);
  const [soft = "", hard = soft, ...rest] = value.split(":");
  if (!ULIMITS.includes(name)) throw new UsageError(`${flag}: "${name}" is not one of ${ULIMITS.join(", ")}`);
  const isNumber = (part: string) => /^(?:-1|\d{1,15})$/.test(part);
  if (rest.length > 0 || !isNumber(soft) || !isNumber(hard)) {
    throw new UsageError(`${flag}: "${text}" is not a ulimit; use NAME=SOFT or NAME=SOFT:HARD, -1 for unlimited`);
  }
  const rank = (part: string) => (part === "-1" ? Number.POSITIVE_INFINITY : Number(part));
  if (rank(soft) > rank(hard)) throw new UsageError(`${flag}: "${text}": the soft limit exceeds the hard limit`);
  return { name, soft: Number(soft), hard: Number(hard) };
}
