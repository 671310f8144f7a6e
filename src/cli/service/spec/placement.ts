/** Reads and changes where tasks may run: constraints, preferences, and the limit per node. */
import type { Command } from "commander";
import type { TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { PlacementPreference, Platform } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { parseWhole } from "../../values/amount.js";
import { parseConstraint, parseSpread } from "../../values/text.js";
import { addPlacementStrategyFlag, addVolumeFlags } from "./behaviour-labels.js";
import { parsePlatforms } from "./platforms.js";

type Placement = TaskSpec["placement"];

/** Adds the flags for the placement of tasks to `create` or `update`. */
export function addPlacementFlags(command: Command, of: "create" | "update"): void {
  command.optionsGroup("Placement:");
  if (of === "create") {
    command
      .option(
        "--constraint <constraint>",
        "Placement constraint: KEY==VALUE or KEY!=VALUE, such as node.hostname==host1 (repeatable)",
        repeated,
      )
      .option("--placement-pref <preference>", "Placement preference: spread=node.labels.NAME (repeatable)", repeated);
  } else {
    command
      .option("--constraint-add <constraint>", "Add a placement constraint (repeatable)", repeated)
      .option("--constraint-rm <constraint>", "Remove a placement constraint (repeatable)", repeated)
      .option(
        "--placement-pref-add <preference>",
        "Add a placement preference after the existing ones (repeatable)",
        repeated,
      )
      .option("--placement-pref-rm <preference>", "Remove a placement preference (repeatable)", repeated);
  }
  command
    .option(
      "--platform <os/architecture>",
      "Platform to run on, such as linux/arm64, or any (repeatable; default: the image's platforms)",
      repeated,
    )
    .option("--replicas-max-per-node <number>", "Maximum number of tasks per node (0 for unlimited)");
  addPlacementStrategyFlag(command);
  addVolumeFlags(command);
}

/** Reads the flags of `service create`; undefined when none was given. @throws UsageError */
export function readPlacement(flags: FlagReader): Placement {
  const constraints = flags.values("--constraint", parseConstraint);
  const spreads = flags.values("--placement-pref", parseSpread);
  const maxReplicas = flags.value("--replicas-max-per-node", parseWhole) ?? 0;
  const platforms = readPlatforms(flags) ?? [];
  if (constraints.length + spreads.length + platforms.length + maxReplicas === 0) return undefined;
  return { constraints, preferences: spreads.map(spreadOver), platforms, maxReplicas };
}

/** Reads the flags of `service update`. @throws UsageError, also when an entry to remove does not exist */
export function readPlacementEdit(flags: FlagReader): (current: Placement) => Placement {
  const add = flags.values("--constraint-add", parseConstraint);
  const remove = flags.values("--constraint-rm", parseConstraint);
  const spreadsToAdd = flags.values("--placement-pref-add", parseSpread);
  const spreadsToRemove = flags.values("--placement-pref-rm", parseSpread);
  const maxReplicas = flags.value("--replicas-max-per-node", parseWhole);
  const platforms = readPlatforms(flags);
  const asked = add.length + remove.length + spreadsToAdd.length + spreadsToRemove.length;
  return (current) => {
    if (asked === 0 && maxReplicas === undefined && platforms === undefined) return current;
    return {
      platforms: platforms ?? current?.platforms ?? [],
      constraints: editConstraints(current?.constraints ?? [], add, remove),
      preferences: editSpreads(current?.preferences ?? [], spreadsToAdd, spreadsToRemove),
      maxReplicas: maxReplicas ?? current?.maxReplicas ?? 0,
    };
  };
}

/** Reads --platform; undefined when it was not given, and empty for any platform. */
function readPlatforms(flags: FlagReader): readonly Platform[] | undefined {
  if (!flags.has("--platform")) return undefined;
  const platforms = parsePlatforms(flags.texts("--platform"), "--platform");
  return platforms === "any" ? [] : platforms;
}

function editConstraints(current: readonly string[], add: readonly string[], remove: readonly string[]): string[] {
  const constraints = new Set(current.map((text) => text.trim().replace(/\s*(==|!=)\s*/, "$1")));
  for (const constraint of remove) {
    if (!constraints.delete(constraint)) {
      throw new UsageError(`--constraint-rm: the service has no constraint ${constraint}`);
    }
  }
  return [...constraints, ...add.filter((constraint) => !constraints.has(constraint))];
}

/** Changes the preferences. Their order matters: one that is added comes last, as the finest. */
function editSpreads(
  current: readonly PlacementPreference[],
  add: readonly string[],
  remove: readonly string[],
): PlacementPreference[] {
  const has = (list: readonly PlacementPreference[], descriptor: string) =>
    list.some(({ Preference }) => Preference?.value.spreadDescriptor === descriptor);
  for (const descriptor of remove) {
    if (!has(current, descriptor)) {
      throw new UsageError(`--placement-pref-rm: the service has no preference spread=${descriptor}`);
    }
  }
  const kept = current.filter(({ Preference }) => !remove.includes(Preference?.value.spreadDescriptor ?? ""));
  return [...kept, ...add.filter((descriptor) => !has(kept, descriptor)).map(spreadOver)];
}

function spreadOver(spreadDescriptor: string): PlacementPreference {
  return { Preference: { $case: "spread", value: { spreadDescriptor } } };
}
