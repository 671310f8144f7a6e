/**
 * Stores a stack's record in a label of a config. Docker's managers keep such an object, backups have it, and `tsctl
 * down` does not remove it, because it is no part of the stack. The module is pure.
 */
import type { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { attempt } from "../../async/attempt.js";
import { formerLabelsOf, withFormerLabels } from "./former-record-labels.js";
import { pathsConfigName } from "./project-volumes.js";
import { EMPTY_RECORD, isSameRecord } from "./stack-record.js";

/** Its value is the encoded record in base64. */
export const RECORD_LABEL = "com.tswarm.stack-record";
/** The config has to fit into one entry of the managers' log, beside the release. */
export const MAX_RECORD_BYTES = 400 * 1024;

const EXPLANATION =
  "The labels of this config tell tsctl where the data of a stack is, and how the stack was deployed. Keep it with the data.\n";

export function versionOf(config: Config | undefined): number {
  return config?.meta?.version?.index ?? 0;
}

/** @returns undefined if the record is damaged */
export function recordIn(config: Config | undefined): StackRecord | undefined {
  if (!config) return EMPTY_RECORD;
  const { labels } = config.spec!.annotations!;
  const text = labels[RECORD_LABEL];
  return attempt(() => {
    const stored = text === undefined ? undefined : StackRecord.decode(Uint8Array.fromBase64(text));
    return withFormerLabels(stored, labels);
  });
}

/** Returns what to write so that a stack has a record; undefined if it has that record already. */
export function configWith(stack: string, config: Config | undefined, record: StackRecord): ConfigSpec | undefined {
  const present = recordIn(config);
  if (present && isSameRecord(present, record)) return undefined;
  const all = {
    ...config?.spec?.annotations?.labels,
    // COMPAT(0.7.0): its tsctl reads only these labels, also for `down`, `pull` and `node retire` at a higher level.
    ...formerLabelsOf(record),
    [RECORD_LABEL]: StackRecord.encode(record).finish().toBase64(),
  };
  // A label whose value is undefined is left out.
  const annotations = { name: pathsConfigName(stack), labels: all };
  return ConfigSpec.fromPartial({ annotations, data: config?.spec?.data ?? Buffer.from(EXPLANATION) });
}
