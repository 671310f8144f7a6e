/** Loads a project, and notes which variables its files use. */
import type { NoteDeployedVariablesRequest } from "../../api/generated/tswarm/v1/project_variables.js";
import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import { choosesProject } from "../../model/stacks/variable-names.js";
import { ClientError } from "../../operations/failure.js";
import type { Stack } from "../../rollout/stack.js";
import type { CheckoutContent } from "../../stacks/checkout/observe.js";
import { variablesOfImages } from "../../stacks/compose/images-only.js";
import { loadStack } from "../../stacks/compose/load.js";
import { withLabels } from "../../stacks/compose/meaning/changes.js";
import { VariableUses } from "../../stacks/deploy/variable-uses.js";
import { storingAdvice } from "../checkout/refusal.js";
import { UsageError } from "../failure.js";
import type { ComposeProject } from "./project.js";
import { overriddenNames, type StoredProject } from "./stored-variables.js";

export interface LoadedProject {
  readonly loaded: Stack;
  /** The names of the variables that the files use, and that are set. */
  readonly usedNames: ReadonlySet<string>;
  readonly content: CheckoutContent;
}

/** @throws UsageError */
export function loadProject({ project, local, listed, readers }: StoredProject): LoadedProject {
  const uses = new VariableUses();
  const stack = readStack(project, uses);
  const labels: Record<string, string> = uses.set.size > 0 ? { [VARIABLES_LABEL]: [...uses.set].sort().join() } : {};
  const dotenv = {
    names: readers.length > 0 ? local.map(({ name }) => name) : [],
    withoutFile: readers.flatMap(({ service, isAbsent }) => (isAbsent ? service : [])),
    storedNames: listed.map(({ name }) => name),
    isRecorded: listed.some(({ isPending }) => !isPending),
  };
  return {
    loaded: { ...stack, services: stack.services.map((one) => withLabels(one, labels)) },
    usedNames: uses.set,
    content: { request: project, read: { stack, uses }, dotenv },
  };
}

/** Says which stored changes no longer wait once a full deployment has succeeded. */
export function deployedVariables(
  { project, version }: StoredProject,
  used: Iterable<string>,
): NoteDeployedVariablesRequest {
  return {
    project: project.name,
    version,
    imageNames: [...variablesOfImages(project)],
    overriddenNames: [...overriddenNames(project, used)],
  };
}

/** @throws UsageError */
function readStack(project: ComposeProject, uses: VariableUses): Stack {
  const advised = (message: string): string => withStoringAdvice(message, uses.missing, project.name);
  try {
    const stack = loadStack({ ...project, whenUsed: uses.note });
    return { ...stack, warnings: stack.warnings.map(advised) };
  } catch (error) {
    throw error instanceof ClientError ? new UsageError(advised(error.message)) : error;
  }
}

/** Adds the command that stores a value to a message about one of the missing variables. Other messages stay. */
function withStoringAdvice(message: string, missing: Iterable<string>, project: string): string {
  const words = new Set(/\bvariables?\b/.test(message) ? message.split(/\W+/) : []);
  const name = [...missing].find((one) => words.has(one) && !choosesProject(one));
  return name ? `${message}; ${storingAdvice(project, name)}` : message;
}
