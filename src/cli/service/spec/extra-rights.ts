/**
 * Reads the flags for devices, GPUs and all rights of the host, which a node grants only when its configuration allows it, and for when images are
 * pulled.
 */
import type { Command } from "commander";
import { DEVICES_LABEL, GPUS_LABEL, PRIVILEGED_LABEL, PULL_LABEL } from "../../../model/labels/spec-labels.js";
import { isCdiName, readHostPrivileges as readLabels } from "../../../model/privileges/host-privileges.js";
import { addSwitch, repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { oneOf } from "../../values/amount.js";
import { type NamedValues, withChanges } from "./named-values.js";

/** Changes the container labels that store devices, GPUs, privileged mode and the pull policy. */
export type ExtraRightsEdit = (labels: NamedValues) => NamedValues;

/** Adds the flag for the image pull policy. */
export function addPullFlag(command: Command): void {
  command.option(
    "--pull <when>",
    "Image pull policy (always, missing, never; default: pin the tag's current digest on all nodes)",
  );
}

/** Adds the flags for devices, GPUs and privileged containers to `create` or `update`. */
export function addExtraRightsFlags(command: Command, of: "create" | "update"): void {
  command.optionsGroup("Privileges (on nodes that allow them):");
  const device = "<path[:path][:rwm]>";
  if (of === "create")
    command.option(`--device ${device}`, "Add a host device to the container (repeatable)", repeated);
  else {
    command
      .option(`--device-add ${device}`, "Add or update a host device (repeatable)", repeated)
      .option("--device-rm <path>", "Remove a host device (repeatable)", repeated);
  }
  command.option("--gpus <gpus>", "GPUs to add to the container: all, a number, device=ID,ID or none");
  addSwitch(command, of, "privileged", "Give the container all capabilities and host devices");
}

/** Reads --privileged, --device, --gpus and --pull. @throws UsageError */
export function readExtraRights(flags: FlagReader): ExtraRightsEdit {
  const privileged = flags.switched("--privileged");
  const gpus = flags.value("--gpus", parseGpus);
  const pull = flags.value("--pull", oneOf("always", "missing", "never"));
  const add = [...flags.values("--device", parseDevice), ...flags.values("--device-add", parseDevice)];
  const remove = flags.values("--device-rm", parseDevice);
  return (labels) => {
    const devices = editDevices(labels[DEVICES_LABEL]?.split(",") ?? [], add, remove);
    return withChanges(labels, {
      [PRIVILEGED_LABEL]: privileged === undefined ? undefined : privileged ? "true" : "",
      [DEVICES_LABEL]: add.length + remove.length === 0 ? undefined : devices.join(","),
      [GPUS_LABEL]: gpus,
      [PULL_LABEL]: pull,
    });
  };
}

/** Changes the list of devices, which are identified by their paths on the host or their CDI names. */
function editDevices(current: readonly string[], add: readonly string[], remove: readonly string[]): readonly string[] {
  const hostPath = (device: string) => (isCdiName(device) ? device : device.split(":", 1)[0]!);
  const gone = new Set([...add, ...remove].map(hostPath));
  const missing = remove.map(hostPath).find((path) => !current.some((device) => hostPath(device) === path));
  if (missing !== undefined) throw new UsageError(`--device-rm: the service has no device ${missing}`);
  return [...current.filter((device) => !gone.has(hostPath(device))), ...add];
}

/** Reads a device: `/dev/fuse`, `/dev/sda:/dev/xvda`, `/dev/sda:r`, `/dev/sda:/dev/xvda:rwm` or `nvidia.com/gpu=all`. */
function parseDevice(text: string, flag: string): string {
  if (text === "" || text.includes(",") || isBad(DEVICES_LABEL, text)) {
    throw new UsageError(
      `${flag}: "${text}" is not a device; use /dev/fuse, /dev/sda:/dev/xvda:r (permissions r, w, m), or a CDI name such as nvidia.com/gpu=all`,
    );
  }
  return text;
}

/** Reads GPUs as docker does, `all`, `2` or `device=0,1`; `none` removes them. */
function parseGpus(text: string, flag: string): string {
  if (text === "none") return "";
  // Docker requires a second pair of quotes around a list, `"device=0,1"`, since commas separate its fields.
  const gpus = text.replace(/^"(.*)"$/, "$1").replace(/^count=/, "");
  if (!/^(?:all|\d+|device=.+)$/.test(gpus) || isBad(GPUS_LABEL, gpus)) {
    throw new UsageError(`${flag}: "${text}" is not all, a number, device=ID,ID or none`);
  }
  return gpus;
}

/** Checks a label by the same rule as the nodes. */
function isBad(label: string, value: string): boolean {
  return readLabels({ [label]: value }).problem !== undefined;
}
