/** Reads `pre_start` into the service label by which the manager runs the steps. */
import {
  PRE_START_LABEL,
  PreStartError,
  type PreStartStep,
  readPreStart,
  writePreStart,
} from "../../model/hooks/pre-start.js";
import { escapeTemplate } from "../../model/template/task-template.js";
import { compareBytes } from "../../model/text/format.js";
import type { Field } from "./field.js";
import { checkKeys, STEP } from "./keys.js";
import type { ComposeWarnings } from "./warnings.js";

/** Returns the label, or no labels for a service without steps. @throws StackFileError */
export function readPreStartLabel(service: Field, name: string, notes: ComposeWarnings): Record<string, string> {
  const field = service.get("pre_start");
  const steps = field?.list().map((step) => readStep(step, name, notes)) ?? [];
  if (!field || steps.length === 0) return {};
  if (service.get("deploy")?.get("labels")?.pairs().has(PRE_START_LABEL)) {
    throw field.error(`the label ${PRE_START_LABEL} also defines steps; remove either the label or this key`);
  }
  const text = writePreStart(steps);
  try {
    readPreStart(text);
  } catch (error) {
    throw error instanceof PreStartError ? field.error(error.message) : error;
  }
  return { [PRE_START_LABEL]: text };
}

function readStep(step: Field, service: string, notes: ComposeWarnings): PreStartStep {
  if (!step.isMapping) throw step.error('a step must be a mapping; write "- command: COMMAND"');
  checkKeys(step, STEP, notes, service, "pre_start.");
  const perReplica = step.get("per_replica");
  if (perReplica?.flag()) {
    throw perReplica.error(
      "a step runs once for the service, not for each replica, so per_replica is not supported; to run a command in each replica, use the image's entrypoint",
    );
  }
  return {
    command: step.get("command")?.words(),
    image: step.get("image")?.text().trim(),
    user: step.get("user")?.text(),
    working_dir: step.get("working_dir")?.text(),
    privileged: step.get("privileged")?.flag(),
    environment: readEnvironment(step.get("environment"), step.node.source.variables.meaning && escapeTemplate),
  };
}

/** Reads the variables in a fixed order, since another text of the label runs the steps again. One without any value stays the service's. */
export function readEnvironment(
  field: Field | undefined,
  write = (value: string): string => value,
): PreStartStep["environment"] {
  if (!field) return undefined;
  const entries = [...field.pairs()].flatMap(([name, pair]) => {
    const value = pair.value ?? pair.field.node.source.variables.ofBareName(name);
    return value === undefined ? [] : [[name, write(value)] as const];
  });
  return Object.fromEntries(entries.sort(([a], [b]) => compareBytes(a, b)));
}
