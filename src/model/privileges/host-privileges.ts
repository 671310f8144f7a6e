/**
 * Reads the host's rights that a container asks for by labels: all of them, devices, GPUs. One place serves the code that checks a service, the
 * scheduler and the agents. Never throws: labels that cannot be read are reported as a problem.
 */

import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { hasPrivilegedHook } from "../hooks/lifecycle-hooks.js";
import { DEVICES_LABEL, GPUS_LABEL, PRIVILEGED_LABEL, type Privilege, PULL_LABEL } from "../labels/spec-labels.js";
import { containerOf, readWorkload } from "../workload.js";

export interface HostDevice {
  readonly hostPath: string;
  readonly containerPath: string;
  /** The permissions of the device: letters of r, w and m (mknod). */
  readonly permissions: string;
}

export interface GpuRequest {
  /** The number of GPUs: -1 for all, 0 when they are given by name. */
  readonly count: number;
  readonly ids: readonly string[];
}

export interface HostPrivileges {
  readonly privileged: boolean;
  /** Set when a hook runs with all privileges, which a node must allow as it does for a container. */
  readonly privilegedHook?: true;
  readonly devices: readonly HostDevice[];
  /** Devices by their names in the Container Device Interface, such as "nvidia.com/gpu=all"; absent when there are none. */
  readonly cdiDevices?: readonly string[];
  readonly gpus?: GpuRequest;
  /** The error in the labels, in one line; no node can run the container. */
  readonly problem?: string;
}

type Labels = Readonly<Record<string, string>>;

const NONE: HostPrivileges = { privileged: false, devices: [] };
const PULL_POLICIES = ["always", "missing", "never"];
/** Matches the letters r, w and m, each at most once. */
const PERMISSIONS = /^(?!.*(.).*\1)[rwm]{1,3}$/;
const GPU_ID = /^\w[\w:.-]*$/;
const NAMED = "device=";
/** Matches VENDOR/CLASS=NAME, as the specification of the Container Device Interface defines its parts. */
const CDI_NAME = /^[a-z](?:[\w.-]*[a-z\d])?\/[a-z](?:[\w.-]*[a-z\d])?=[a-z\d](?:[\w.:-]*[a-z\d])?$/i;

export function isCdiName(text: string): boolean {
  return CDI_NAME.test(text);
}

/** Reads the labels; an empty label counts as an absent one. */
export function readHostPrivileges(labels: Labels): HostPrivileges {
  const privileged = labels[PRIVILEGED_LABEL] ?? "";
  const devices = labels[DEVICES_LABEL] ?? "";
  const gpus = labels[GPUS_LABEL] ?? "";
  const pull = labels[PULL_LABEL] ?? "";
  const privilegedHook = hasPrivilegedHook(labels);
  if (privileged === "" && !privilegedHook && devices === "" && gpus === "" && pull === "") return NONE;
  const bad = (label: string, expected: string): HostPrivileges => ({
    ...NONE,
    problem: `label ${label}: ${JSON.stringify(labels[label])} is not ${expected}`,
  });
  if (!["", "true", "false"].includes(privileged)) return bad(PRIVILEGED_LABEL, "true or false");
  const entries = devices === "" ? [] : devices.split(",");
  const cdiDevices = entries.filter(isCdiName);
  const read = entries.filter((entry) => !isCdiName(entry)).map(readDevice);
  if (read.includes(undefined)) {
    return bad(DEVICES_LABEL, "a list of devices such as /dev/fuse,/dev/sda:/dev/xvda:r,nvidia.com/gpu=all");
  }
  const request = gpus === "" ? undefined : readGpus(gpus);
  if (gpus !== "" && !request) return bad(GPUS_LABEL, "all, a number, or device=ID,ID");
  if (pull !== "" && !PULL_POLICIES.includes(pull)) return bad(PULL_LABEL, "always, missing or never");
  return {
    privileged: privileged === "true",
    ...(privilegedHook && { privilegedHook }),
    devices: read as HostDevice[],
    ...(cdiDevices.length > 0 && { cdiDevices }),
    ...(request && { gpus: request }),
  };
}

/** Returns whether a task or a container can change its network namespace. @param capabilities those that are added to the default ones */
export function mayAdministerNetwork(isPrivileged: boolean, capabilities: readonly string[]): boolean {
  return isPrivileged || capabilities.some((name) => /^(ALL|(CAP_)?NET_ADMIN)$/i.test(name));
}

/** The same for the tasks of a service. */
export function administersNetwork(task: TaskSpec | undefined): boolean {
  const { privileged, privilegedHook = false } = readHostPrivileges(containerOf(task)?.labels ?? {});
  return mayAdministerNetwork(privileged || privilegedHook, readWorkload(task).settings.capabilityAdd);
}

/** Returns the privileges that a node must allow. */
export function wantedPrivileges(asked: HostPrivileges): readonly Privilege[] {
  const { privileged, privilegedHook, devices, cdiDevices, gpus } = asked;
  return [
    ...(privileged || privilegedHook ? (["privileged"] as const) : []),
    ...(devices.length > 0 || cdiDevices ? (["devices"] as const) : []),
    ...(gpus ? (["gpus"] as const) : []),
  ];
}

/** Parses a device as `docker run --device` takes it: "/dev/a", "/dev/a:/dev/b", "/dev/a:rw" or "/dev/a:/dev/b:rw". */
function readDevice(text: string): HostDevice | undefined {
  const [hostPath = "", second, third, ...more] = text.split(":");
  const isPermission = second !== undefined && third === undefined && PERMISSIONS.test(second);
  const containerPath = second === undefined || isPermission ? hostPath : second;
  const permissions = (isPermission ? second : third) ?? "rwm";
  const isGood = isDevicePath(hostPath) && isDevicePath(containerPath) && PERMISSIONS.test(permissions);
  return isGood && more.length === 0 ? { hostPath, containerPath, permissions } : undefined;
}

function isDevicePath(path: string): boolean {
  return /^\/[^\s\0]+$/.test(path) && !path.split("/").includes("..");
}

function readGpus(text: string): GpuRequest | undefined {
  if (text === "all") return { count: -1, ids: [] };
  if (/^[1-9]\d{0,3}$/.test(text)) return { count: Number(text), ids: [] };
  const ids = (text.startsWith(NAMED) ? text.slice(NAMED.length) : text).split(",");
  const isNamed = text.startsWith(NAMED) || ids.length > 1 || !/^\d+$/.test(text);
  return isNamed && ids.every((id) => GPU_ID.test(id)) ? { count: 0, ids } : undefined;
}
