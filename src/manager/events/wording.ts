/** Bounds and words that all events share. The module is pure. */

import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { readWorkload } from "../../model/workload.js";
import type { StoreReader } from "../../store/tables.js";

/** The longest value of a field or an attribute, and the longest error. */
const MAX_VALUE_LENGTH = 400;
/** The length of all changes of an event. */
const MAX_CHANGES_LENGTH = 8000;
const MAX_NAMED_FIELDS = 6;
/** Messages go to logs, so only these fields show their values there. Others, such as arguments, may hold what a user should have kept in a secret. */
const PLAIN_FIELDS: ReadonlySet<string> = new Set(["image", "replicas", "availability", "role", "publish"]);
/** Longer secrets are files, which an error does not quote whole. */
const MAX_HIDDEN_BYTES = 4096;

export function clipped(text: string, length = MAX_VALUE_LENGTH): string {
  return text.length > length ? `${text.slice(0, length - 1)}…` : text;
}

/** Shortens long values, and replaces the fields beyond the limit by their number. */
export function clippedChanges(changes: readonly FieldChange[]): readonly FieldChange[] {
  const kept: FieldChange[] = [];
  let length = 0;
  for (const { field, before, after, hidden } of changes) {
    const change = { field: clipped(field), before: clipped(before), after: clipped(after), hidden };
    length += change.field.length + change.before.length + change.after.length;
    if (length > MAX_CHANGES_LENGTH) {
      return [...kept, { field: `${changes.length - kept.length} more fields`, before: "", after: "", hidden: true }];
    }
    kept.push(change);
  }
  return kept;
}

/** Returns ": image nginx:1 → nginx:2, env LEVEL", or nothing without changes. */
export function changesText(changes: readonly FieldChange[], lead = ": "): string {
  if (changes.length === 0) return "";
  const named = changes.slice(0, MAX_NAMED_FIELDS).map(({ field, before, after }) => {
    return PLAIN_FIELDS.has(field) ? `${field} ${before || "none"} → ${after || "none"}` : field;
  });
  const more = changes.length - named.length;
  return `${lead}${named.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Removes a task's environment values, options and secrets from an error, which may quote the task's output or its mounts. @param more other values */
export function scrubbed(
  error: string,
  task: TaskSpec | undefined,
  serviceName: string,
  read: StoreReader,
  more: readonly string[] = [],
  length = MAX_VALUE_LENGTH,
): string {
  if (error === "") return "";
  const { secrets } = readWorkload(task).settings;
  const data = secrets.flatMap(({ secretId }) => read.get("secret", secretId)?.spec?.data ?? []);
  const texts = data.filter(({ length }) => length <= MAX_HIDDEN_BYTES).map((bytes) => bytes.toString().trim());
  return clipped(withoutValues(error, task, serviceName, [...more, ...texts]), length);
}

/** Returns how messages name a node. */
export function hostOf(read: StoreReader, nodeId: string): string {
  return nodeName(read.get("node", nodeId)) || nodeId;
}
