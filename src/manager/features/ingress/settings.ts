/** The record of the ingress settings in the store. */
import { IngressSettings } from "../../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import type { StoreReader } from "../../../store/tables.js";
import { addExtension, Records, type RecordWriter } from "../../resource-records.js";

const KEY = "cluster";
const NEVER_ENABLED = IngressSettings.create();

export const SETTINGS = new Records("tswarm.ingress-settings", "tswarm.v1.IngressSettings", IngressSettings, () => KEY);

/**
 * Releases up to 0.7.0 stored these constraints, which no node matches, to keep the first leaders from running proxies
 * without their policies. They are no part of the settings, and the next write drops them.
 */
const GUARDS: readonly string[] = [
  "node.labels.tswarm.default-policy==needs-a-newer-leader",
  "node.labels.tswarm.policy-keys==need-a-newer-leader",
];
const UNGUARDED = new WeakMap<IngressSettings, IngressSettings>();

export function ingressSettings(read: StoreReader): IngressSettings {
  return withoutGuard(SETTINGS.get(read, KEY) ?? NEVER_ENABLED);
}

export function withoutGuard(stored: IngressSettings): IngressSettings {
  if (!stored.constraints.some((one) => GUARDS.includes(one))) return stored;
  return getOrAdd(UNGUARDED, stored, () => ({
    ...stored,
    constraints: stored.constraints.filter((one) => !GUARDS.includes(one)),
  }));
}

export function storeSettings(tx: RecordWriter, settings: IngressSettings): void {
  addExtension(tx, SETTINGS.kind);
  SETTINGS.put(tx, settings);
}
