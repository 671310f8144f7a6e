/**
 * Reads what containers may do beyond Docker's defaults, and the pull policy. SwarmKit has fields for security options only, so the others become
 * labels of the container.
 */
import { Privileges } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  DEVICES_LABEL,
  GPUS_LABEL,
  PRIVILEGED_LABEL,
  PULL_LABEL,
  SYSTEM_PATHS_LABEL,
} from "../../model/labels/spec-labels.js";
import { isCdiName, readHostPrivileges } from "../../model/privileges/host-privileges.js";
import { readSecurityOption } from "../../model/privileges/security-option.js";
import type { RightsKey } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { checkKeys, DEVICE, GPUS } from "./keys.js";
import type { ProjectReader } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

const PULL_POLICIES: Readonly<Record<string, string>> = {
  always: "always",
  missing: "missing",
  if_not_present: "missing",
  never: "never",
};
/** Capabilities of NVIDIA's driver. Each of them asks for a GPU, which comes with those that the image names. */
const GPU_CAPABILITIES = ["gpu", "nvidia", "compute", "utility"];

export function readRightsLabels(service: Field, name: string, notes: ComposeWarnings): Record<string, string> {
  const gpus = gpusOf(service);
  const request = gpus && readGpus(gpus, name, notes);
  const reserved = cdiRequests(service).flatMap((one) => readCdiNames(one, name, notes));
  const devices = [...new Set([...readDevices(service.get("devices"), name, notes), ...reserved])];
  const pull = service.get("pull_policy");
  const policy = pull && Object.hasOwn(PULL_POLICIES, pull.text()) ? PULL_POLICIES[pull.text()] : undefined;
  if (pull && policy === undefined) notes.ignore(`pull_policy: ${pull.text()}`, name);
  return {
    ...(isSet(service.get("privileged")) && { [PRIVILEGED_LABEL]: "true" }),
    ...(devices.length > 0 && { [DEVICES_LABEL]: devices.join(",") }),
    ...(request && { [GPUS_LABEL]: request }),
    ...(securityOptionsOf(service.get("security_opt")).some(isOfSystemPaths) && { [SYSTEM_PATHS_LABEL]: "unconfined" }),
    ...(policy && { [PULL_LABEL]: policy }),
  };
}

/** Lists the keys by which a service asks for rights. */
export function rightsKeysOf(service: Field, hasPrivilegedHook = false): RightsKey[] {
  const keys = (["privileged", "devices", "security_opt"] as const).filter(
    (key) =>
      service.get(key) ||
      (key === "privileged" && hasPrivilegedHook) ||
      (key === "devices" && cdiRequests(service).length > 0),
  );
  return gpusOf(service) ? [...keys, "gpus"] : keys;
}

/** Reads `security_opt`. */
export function readSecurityOptions(field: Field | undefined, reader: ProjectReader): Privileges {
  const options = securityOptionsOf(field).filter((option) => !isOfSystemPaths(option));
  return options.reduce((before, { text, field: one }) => {
    const change = readSecurityOption(text, {
      readProfile: (path) => reader.readNamed(one, path),
      error: (reason) => one.error(reason),
    });
    return change(before);
  }, Privileges.fromPartial({}));
}

interface SecurityOption {
  readonly text: string;
  readonly field: Field;
}

function securityOptionsOf(list: Field | undefined): readonly SecurityOption[] {
  return withoutEmpty(list?.list("orOne") ?? []).map((field) => {
    // YAML reads `- no-new-privileges: true`, with a space, as an object.
    const [entry, ...more] = field.isMapping ? field.entries() : [];
    return { field, text: entry && more.length === 0 ? `${entry[0]}=${entry[1].text()}` : field.text().trim() };
  });
}

function isOfSystemPaths({ text }: SecurityOption): boolean {
  return /^systempaths[=:]unconfined$/.test(text);
}

/** Reads a boolean that a variable without a value may have left empty. */
function isSet(field: Field | undefined): boolean {
  return field !== undefined && field.text().trim() !== "" && field.flag();
}

function withoutEmpty(fields: readonly Field[]): readonly Field[] {
  return fields.filter((field) => field.isMapping || field.text().trim() !== "");
}

/** Reads the devices. A later one at the same path in the container replaces an earlier one. */
function readDevices(field: Field | undefined, service: string, notes: ComposeWarnings): string[] {
  const byTarget = new Map<string, string>();
  for (const one of withoutEmpty(field?.list("orOne") ?? [])) {
    const text = one.isMapping ? deviceText(one, service, notes) : one.text().trim();
    if (isCdiName(text)) {
      byTarget.set(text, text);
      continue;
    }
    const [device] = readHostPrivileges({ [DEVICES_LABEL]: text }).devices;
    if (!device || text.includes(",")) {
      throw one.error(
        `${JSON.stringify(text)} is not a device; use /dev/fuse, or /dev/sda:/dev/xvda:r, or a CDI name such as nvidia.com/gpu=all`,
      );
    }
    byTarget.set(device.containerPath, text);
  }
  return [...byTarget.values()];
}

function deviceText(field: Field, service: string, notes: ComposeWarnings): string {
  checkKeys(field, DEVICE, notes, service, "devices.");
  const source = field.get("source")?.text();
  if (source === undefined) throw field.error('the device has no source; add a line such as "source: /dev/fuse"');
  // `docker compose config` writes a CDI name as both source and target, with the default permissions.
  const isPlain =
    (field.get("target")?.text() ?? source) === source && (field.get("permissions")?.text() ?? "rwm") === "rwm";
  if (isCdiName(source) && isPlain) return source;
  if (isCdiName(source)) throw field.error("a CDI device takes no target or permissions; remove them");
  return [source, field.get("target")?.text() ?? source, field.get("permissions")?.text() ?? "rwm"].join(":");
}

function gpusOf(service: Field): Field | undefined {
  return service.get("gpus") ?? service.get("deploy")?.get("resources")?.get("reservations")?.get("devices");
}

/** Returns the reservations of devices that name the driver `cdi`. */
function cdiRequests(service: Field): readonly Field[] {
  const field = gpusOf(service);
  return field?.isList ? field.list().filter(isCdiRequest) : [];
}

function isCdiRequest(field: Field): boolean {
  return field.isMapping && field.get("driver")?.text() === "cdi";
}

function readCdiNames(field: Field, service: string, notes: ComposeWarnings): readonly string[] {
  checkKeys(field, GPUS, notes, service, "gpus.");
  const names = field.get("device_ids")?.texts() ?? [];
  if (names.length === 0 || !names.every(isCdiName) || field.get("count")) {
    throw field.error('the cdi driver takes device names, not a count; use "device_ids: [nvidia.com/gpu=all]"');
  }
  return names;
}

/** Reads `all`, or a list of devices with a count or ids; undefined for none. */
function readGpus(field: Field, service: string, notes: ComposeWarnings): string | undefined {
  const [first, ...more] = withoutEmpty(field.isList ? field.list().filter((one) => !isCdiRequest(one)) : [field]);
  if (!first) return undefined;
  if (more.length > 0) throw field.error("only one kind of device can be reserved; use a single entry");
  const request = first.isMapping ? ofDevices(first, service, notes) : first.text();
  if (request === "0") return undefined;
  if (readHostPrivileges({ [GPUS_LABEL]: request }).problem !== undefined) {
    throw first.error('invalid GPU request; use "gpus: all", or a list of one entry with "count: 1" or "device_ids:"');
  }
  return request;
}

function ofDevices(field: Field, service: string, notes: ComposeWarnings): string {
  checkKeys(field, GPUS, notes, service, "gpus.");
  const capabilities = field.get("capabilities")?.texts() ?? ["gpu"];
  if (!capabilities.some((one) => GPU_CAPABILITIES.includes(one))) {
    throw field.error('only GPUs can be reserved; use "capabilities: [gpu]"');
  }
  for (const one of capabilities)
    if (!GPU_CAPABILITIES.includes(one)) notes.ignore(`gpus.capabilities: ${one}`, service);
  const driver = field.get("driver")?.text() ?? "";
  if (driver !== "" && driver !== "nvidia") notes.ignore(`gpus.driver: ${driver}`, service);
  const ids = field.get("device_ids")?.texts();
  const count = field.get("count")?.text() ?? "all";
  return ids ? `device=${ids.join(",")}` : count === "-1" ? "all" : count;
}
