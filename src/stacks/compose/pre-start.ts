/** Reads `pre_start` into the service label by which the manager runs the steps. */
import { isDeepStrictEqual } from "node:util";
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
import { checkKeys, SERVICE, STEP } from "./keys.js";
import type { ComposeWarnings } from "./warnings.js";

const AS_SERVICE =
  'make the step a service of its own, and wait for it under "depends_on:" with "condition: service_completed_successfully"';

/** Returns the label, or no labels for a service without steps. @throws StackFileError */
export function readPreStartLabel(service: Field, name: string, notes: ComposeWarnings): Record<string, string> {
  const field = service.get("pre_start");
  const steps = field?.list().map((step) => readStep(withoutInherited(step, service), name, notes)) ?? [];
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

/**
 * Compose allows most keys of a service in a step, and `docker compose config` repeats the service's there.
 * @returns the step without those that it has from the service anyway @throws StackFileError for the others
 */
function withoutInherited(step: Field, service: Field): Field {
  if (!step.isMapping) throw step.error('a step must be a mapping; write "- command: COMMAND"');
  const keys = [...step.keys()].filter(
    (key) => !STEP.read.has(key) && (SERVICE.read.has(key) || SERVICE.ignored.has(key)),
  );
  for (const key of keys) {
    const own = step.get(key);
    if (!own) continue;
    if (key === "entrypoint")
      throw own.error(`a step runs with the entrypoint of its image; for another, ${AS_SERVICE}`);
    if (!isDeepStrictEqual(valueIn(own), valueIn(service.get(key)))) {
      throw own.error(`a step cannot differ from its service in this key; set it on the service, or ${AS_SERVICE}`);
    }
  }
  return step.without(keys);
}

function valueIn(field: Field | undefined): unknown {
  if (field?.isList) return field.list().map(valueIn);
  if (field?.isMapping) return new Map(field.entries().map(([key, one]) => [key, valueIn(one)]));
  return field?.optionalText();
}

function readStep(step: Field, service: string, notes: ComposeWarnings): PreStartStep {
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
