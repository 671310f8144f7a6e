/** Finds the part of an environment's entry that may be shown. The module is pure. */

/**
 * Returns the name in an entry such as "KEY=value". People also write "KEY: value" by mistake, which must not show the
 * value as a name. A colon alone ends the name only without an equals sign, since .NET has names such as "Logging:Level".
 */
export function variableName(entry: string): string {
  return entry.split(entry.includes("=") ? /=|:\s/ : /[:\s]/, 1)[0]!;
}
