/** Loads a project, and refuses it if a variable has lost its value, as when a checkout lacks `.env` and a password. */

import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import type { RecordEdits } from "../../model/stacks/stack-record.js";
import { choosesProject } from "../../model/stacks/variable-names.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { loadStack, type StackRequest } from "../../stacks/compose/load.js";
import { withLabels } from "../../stacks/compose/meaning/changes.js";
import { lostInImages } from "../../stacks/deploy/image-variables.js";
import {
  changeTexts,
  type LoadWith,
  type UnsetChange,
  unsetChanges,
  unsetUses,
} from "../../stacks/deploy/unset-variables.js";
import { loadWith, VariableUses } from "../../stacks/deploy/variable-uses.js";
import { readVariableNames, variablesOf, withVariableNames } from "../../stacks/project/variable-names.js";
import { UsageError } from "../failure.js";

type ProjectRequest = StackRequest & { readonly name: string };

export interface LoadedProject {
  readonly loaded: Stack;
  /** The names of the variables that the files use, and that are set. */
  readonly usedNames: ReadonlySet<string>;
  /** Lists the obstacles of variables that are missing now. @param stack as it will be deployed */
  lostVariables(connection: Connection, stack: Stack, live: LiveObjects): Promise<readonly string[]>;
  /** Records the names of the variables that are set. @param forgets whether the missing ones are given up */
  variableEdits(live: LiveObjects, forgets: boolean): RecordEdits;
}

export function lostTexts(changes: readonly UnsetChange[]): readonly string[] {
  return changeTexts(changes, "is no longer set, which would change").map(
    (text) =>
      `${text}; set the variable again in .env or in the shell; to deploy without the variable instead, add --accept-defaults`,
  );
}

/** Adds the command that stores a value to a message about one of the missing variables. Other messages stay. */
function withStoringAdvice(message: string, missing: Iterable<string>, project: string): string {
  const words = new Set(/\bvariables?\b/.test(message) ? message.split(/\W+/) : []);
  const name = [...missing].find((one) => words.has(one) && !choosesProject(one));
  return name ? `${message}; to store ${name} in the cluster, run "${tsctl("env set -p", project, name)}"` : message;
}

/** @throws UsageError */
function readStack(request: ProjectRequest, uses: VariableUses): Stack {
  const advised = (message: string): string => withStoringAdvice(message, uses.missing, request.name);
  try {
    const stack = loadStack({ ...request, whenUsed: uses.note });
    return { ...stack, warnings: stack.warnings.map(advised) };
  } catch (error) {
    throw error instanceof ClientError ? new UsageError(advised(error.message)) : error;
  }
}

/** @param otherNames variables to remember, although the files do not name them @throws UsageError */
export function loadProject(request: ProjectRequest, otherNames: readonly string[] = []): LoadedProject {
  const uses = new VariableUses();
  const read = readStack(request, uses);
  const labels: Record<string, string> = uses.set.size > 0 ? { [VARIABLES_LABEL]: [...uses.set].sort().join() } : {};
  const services = read.services.map((one) => withLabels(one, labels));
  const servicesOf = (live: LiveObjects) => live.services.filter((one) => stackOf(one) === read.name);
  const missing = (names: readonly string[]) => [...uses.missing].filter((name) => names.includes(name));
  const load: LoadWith = (name, value) => loadWith(request, [name], value);
  return {
    loaded: { ...read, services },
    usedNames: uses.set,
    async lostVariables(connection, stack, live) {
      if (uses.missing.size === 0) return [];
      const had = new Map(servicesOf(live).map((one) => [nameOf(one), variablesOf(one)]));
      const changes = unsetChanges(stack, live, missing([...had.values()].flat()), load, read);
      const own = changes.filter(({ service, variable }) => had.get(service)?.includes(variable));
      const added = stack.services.map(nameOf).filter((name) => !had.has(name));
      const remembered = added.length > 0 ? await readVariableNames(connection, stack.name, servicesOf(live)) : [];
      const ofBuilds = lostInImages(request, stack, servicesOf(live));
      const lost = [...own, ...ofBuilds, ...unsetUses(read, added, missing(remembered), load)];
      return [...Map.groupBy(lost, ({ variable }) => variable)].flatMap(([variable, its]) =>
        lostTexts(its).map((text) => withStoringAdvice(text, [variable], read.name)),
      );
    },
    variableEdits: (live, forgets) => ({
      atBegin: (record) =>
        withVariableNames(record, servicesOf(live), [...uses.set, ...otherNames], forgets ? [...uses.missing] : []),
    }),
  };
}
