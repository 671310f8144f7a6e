import type { Command } from "commander";
import type { Struct } from "../model/template/values.js";
import { ClientError } from "../operations/failure.js";
import { CommandError, ExitCode } from "./failure.js";
import type { Invocation } from "./invocation.js";
import { withTemplates } from "./leaf-command.js";
import { printJson } from "./render/list.js";
import { printMessage } from "./render/message.js";
import { canonicalJson, type PayloadTypes } from "./render/protobuf-json.js";

/** Defines how the objects of a kind are found and shown. */
export interface Inspection<T> {
  find(argument: string): Promise<T>;
  toJson(object: T): unknown;
  /** The types of payload that the JSON shows as objects. */
  readonly payloads?: PayloadTypes;
  describe(object: T): Promise<string>;
  /** Returns the object for a template of --format; see docker-json.ts. */
  readonly shape: (object: T) => Struct;
}

/** Adds Docker's --pretty, which asks for what tsctl does anyway. */
export function addPretty(command: Command): Command {
  return withTemplates(command).option("--pretty", "Print in a human-friendly format (the default)");
}

/**
 * Shows each object that the arguments name, as a page or as a JSON array. Missing objects are reported, the others are still shown, and the command
 * fails.
 */
export async function inspectEach<T>(invocation: Invocation, inspection: Inspection<T>): Promise<number> {
  const found: T[] = [];
  const failed = await forEachArgument(
    invocation,
    async (argument) => void found.push(await inspection.find(argument)),
  );
  const { template } = invocation.settings;
  if (template !== undefined) {
    const { fillTemplate } = await import("./render/format-template.js");
    invocation.terminal.write(found.map((object) => `${fillTemplate(template, inspection.shape(object))}\n`).join(""));
  } else if (invocation.settings.format === "json") {
    const objects = found.map((object) => canonicalJson(inspection.toJson(object), inspection.payloads ?? {}));
    printJson(invocation, objects);
  } else {
    const pages: string[] = [];
    for (const object of found) pages.push(await inspection.describe(object));
    invocation.terminal.write(pages.join("\n"));
  }
  return failed ? ExitCode.failure : ExitCode.success;
}

/** Runs a function for each argument; one that fails is reported and does not stop the others. @returns whether one failed */
export async function forEachArgument(
  { args, terminal, connect }: Invocation,
  act: (argument: string) => Promise<void>,
): Promise<boolean> {
  if (args.length === 1) {
    await act(args[0]!);
    return false;
  }
  let failed = false;
  for (const argument of args) {
    try {
      await act(argument);
    } catch (error) {
      // When the daemon is unreachable, it is so for the other arguments too.
      if (!(error instanceof ClientError) || error.name === "UnreachableError") throw error;
      if (error instanceof CommandError && error.exitCode === ExitCode.interrupted) throw error;
      const { namesIn, withMistakeAdvice } = await import("./mistake-advice.js");
      printMessage(terminal, await withMistakeAdvice(error.message, namesIn(connect)));
      failed = true;
    }
  }
  return failed;
}
