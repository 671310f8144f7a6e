/** The record of the ingress settings in the store. */
import { IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import type { StoreReader } from "../../store/tables.js";
import { Records } from "../resource-records.js";

const KEY = "cluster";
const NEVER_ENABLED = IngressSettings.create();

export const SETTINGS = new Records("tswarm.ingress-settings", "tswarm.v1.IngressSettings", IngressSettings, () => KEY);

export function ingressSettings(read: StoreReader): IngressSettings {
  return SETTINGS.get(read, KEY) ?? NEVER_ENABLED;
}
