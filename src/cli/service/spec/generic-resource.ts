/** Reads generic resources, which a node's owner defines: `gpu=2`. */
import type { Command } from "commander";
import type { GenericResource } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { parseWhole } from "../../values/amount.js";
import { splitPair } from "../../values/pair.js";

/** Adds the flags for generic resources to `create` or `update`. */
export function addGenericResourceFlags(command: Command, of: "create" | "update"): void {
  if (of === "create") {
    command.option(
      "--generic-resource <kind=number>",
      "Reserve a user-defined resource, such as gpu=2 (repeatable)",
      repeated,
    );
  } else {
    command
      .option(
        "--generic-resource-add <kind=number>",
        "Add or update a generic resource reservation (repeatable)",
        repeated,
      )
      .option("--generic-resource-rm <kind>", "Remove a generic resource reservation (repeatable)", repeated);
  }
}

/** Reads --generic-resource, or --generic-resource-add and -rm. @returns a function that makes the new list from the old one @throws UsageError */
export function readGenericEdit(
  flags: FlagReader,
): (current: readonly GenericResource[]) => readonly GenericResource[] {
  const add = [
    ...flags.values("--generic-resource", parseGeneric),
    ...flags.values("--generic-resource-add", parseGeneric),
  ];
  const remove = flags.values("--generic-resource-rm", parseKind);
  const kinds = new Set<string>();
  for (const kind of add.map(kindOf)) {
    if (kinds.has(kind)) throw new UsageError(`--generic-resource: ${kind} is specified twice`);
    kinds.add(kind);
  }
  return (current) => {
    for (const kind of remove) {
      if (!current.some((resource) => kindOf(resource) === kind)) {
        throw new UsageError(`--generic-resource-rm: the service reserves no ${kind}`);
      }
    }
    return [...current.filter((one) => !remove.includes(kindOf(one)) && !kinds.has(kindOf(one))), ...add];
  };
}

export function kindOf({ resource }: GenericResource): string {
  return resource?.value.kind ?? "";
}

/** Formats a resource: `gpu=2`, or `gpu=GPU-1` for a named one. */
export function genericText({ resource }: GenericResource): string {
  return resource ? `${resource.value.kind}=${resource.value.value}` : "";
}

function parseGeneric(text: string, flag: string): GenericResource {
  const [kind, count] = splitPair(text);
  if (!isKind(kind) || count === undefined) {
    throw new UsageError(`${flag}: "${text}" is not a resource; use KIND=NUMBER, such as gpu=2`);
  }
  return { resource: { $case: "discreteResourceSpec", value: { kind, value: parseWhole(count, flag, 1) } } };
}

/** Reads the kind of a resource: `gpu`, or `gpu=2` as it was added. */
function parseKind(text: string, flag: string): string {
  const [kind] = splitPair(text);
  if (!isKind(kind)) throw new UsageError(`${flag}: "${text}" is not a resource kind, such as gpu`);
  return kind;
}

function isKind(text: string): boolean {
  return /^[^\s=,]+$/.test(text);
}
