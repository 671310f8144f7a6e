/** Changes names with values, such as labels and kernel settings, which `service update` adds to and removes from. */
import type { Command } from "commander";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { parseLabels, splitPair } from "../../values/pair.js";

export type NamedValues = Readonly<Record<string, string>>;

/** Changes the values. @param what the word for one of them in messages */
export type NamedValuesEdit = (current: NamedValues, what: string) => NamedValues;

/** Adds `--FLAG` to `create`, or `--FLAG-add` and `--FLAG-rm` to `update`. */
export function addNamedValueFlags(
  command: Command,
  of: "create" | "update",
  flag: string,
  value: string,
  what: string,
): void {
  if (of === "create") command.option(`--${flag} <${value}>`, `Set a ${what} (repeatable)`, repeated);
  else {
    command
      .option(`--${flag}-add <${value}>`, `Add or update a ${what} (repeatable)`, repeated)
      .option(`--${flag}-rm <${value.split("=", 1)[0]}>`, `Remove a ${what} (repeatable)`, repeated);
  }
}

/** Reads `--label`, or `--label-add` and `--label-rm`, for the flag `--label`. @param check checks each new name @throws UsageError */
export function readNamedValues(
  flags: FlagReader,
  flag: string,
  check?: (name: string, flag: string) => void,
): NamedValuesEdit {
  const add = { ...parseLabels(flags.texts(flag), flag), ...parseLabels(flags.texts(`${flag}-add`), `${flag}-add`) };
  for (const name of Object.keys(add)) check?.(name, flags.has(flag) ? flag : `${flag}-add`);
  // As in Docker, NAME=VALUE is accepted here too, and only the name counts.
  const remove = flags.values(`${flag}-rm`, nonEmpty).map((text) => splitPair(text)[0]);
  return (current, what) => {
    const missing = remove.find((name) => !Object.hasOwn(current, name));
    if (missing !== undefined) throw new UsageError(`${flag}-rm: the service has no ${what} ${missing}`);
    return { ...Object.fromEntries(Object.entries(current).filter(([name]) => !remove.includes(name))), ...add };
  };
}

/** Applies the changes: undefined keeps a value, and an empty string removes it. */
export function withChanges(
  values: NamedValues,
  changes: Readonly<Record<string, string | undefined>>,
): Record<string, string> {
  const kept = Object.entries(values).filter(([name]) => changes[name] === undefined);
  const set = Object.entries(changes).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return Object.fromEntries([...kept, ...set]);
}
