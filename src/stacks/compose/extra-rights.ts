/** Reads GPUs and pull policies. SwarmKit has no fields for them, so they become labels of the container. */
import { GPUS_LABEL, PULL_LABEL } from "../../api/spec-labels.js";
import { readHostPrivileges } from "../../model/host-privileges.js";
import type { Field } from "./field.js";
import type { ComposeWarnings } from "./warnings.js";

const PULL_POLICIES: Readonly<Record<string, string>> = {
  always: "always",
  missing: "missing",
  if_not_present: "missing",
  never: "never",
};

export function readRightsLabels(service: Field, name: string, notes: ComposeWarnings): Record<string, string> {
  const reserved = service.get("deploy")?.get("resources")?.get("reservations")?.get("devices");
  const gpus = service.get("gpus") ?? reserved;
  const request = gpus && readGpus(gpus);
  const pull = service.get("pull_policy");
  const policy = pull && Object.hasOwn(PULL_POLICIES, pull.text()) ? PULL_POLICIES[pull.text()] : undefined;
  if (pull && policy === undefined) notes.ignore(`pull_policy: ${pull.text()}`, name);
  return { ...(request && { [GPUS_LABEL]: request }), ...(policy && { [PULL_LABEL]: policy }) };
}

/** Reads `all`, or a list of devices with a count or ids. */
function readGpus(field: Field): string {
  const [first, ...more] = field.isList ? field.list() : [field];
  if (!first || more.length > 0) throw field.error("one kind of device can be reserved: write one entry");
  const request = first.isMapping ? ofDevices(first) : first.text();
  if (readHostPrivileges({ [GPUS_LABEL]: request }).problem !== undefined) {
    throw first.error("these are no GPUs: write gpus: all, or a list of one entry with count: 1 or device_ids");
  }
  return request;
}

function ofDevices(field: Field): string {
  const capabilities = field.get("capabilities")?.texts() ?? ["gpu"];
  if (!capabilities.includes("gpu")) throw field.error("only GPUs can be reserved: write capabilities: [gpu]");
  const ids = field.get("device_ids")?.texts();
  return ids ? `device=${ids.join(",")}` : (field.get("count")?.text() ?? "all");
}
