/** Reads what is mounted into the containers of a service. */

import { posix } from "node:path";
import {
  Mount_Consistency as Consistency,
  type Mount,
  Mount as MountCodec,
  Mount_BindOptions_Propagation as Propagation,
  Mount_Type as Type,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../model/labels/spec-labels.js";
import { readSize } from "../../model/text/amount.js";
import { isOwnerOption } from "../../model/tmpfs-options.js";
import { boundDevice, cleanPath, isWithin } from "../../model/volumes/volume-directories.js";
import { SHM_PATH } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { BIND, checkKeys, MOUNT, TMPFS_OPTIONS, VOLUME, VOLUME_OPTIONS } from "./keys.js";
import { inMountOrder } from "./merge.js";
import { externalName, type StackNames } from "./names.js";
import { absolutePath } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

/** What a service's mounts depend on. */
export interface MountContext {
  readonly service: string;
  readonly names: StackNames;
  readonly notes: ComposeWarnings;
  /** The volumes that the files describe. */
  readonly volumes: Field | undefined;
  /** Collects the names of the external volumes that services mount. */
  readonly externalVolumes?: Set<string>;
  /** Collects `Stack.projectPaths`; absent with Swarm's meaning. */
  readonly projectPaths?: Map<string, string>;
  /** The home folder for `~`; undefined when there is none. */
  readonly home: string | undefined;
}

const TYPES = { volume: Type.VOLUME, bind: Type.BIND, tmpfs: Type.TMPFS, npipe: Type.NPIPE, cluster: Type.CLUSTER };
const PROPAGATIONS = {
  rprivate: Propagation.RPRIVATE,
  private: Propagation.PRIVATE,
  rshared: Propagation.RSHARED,
  shared: Propagation.SHARED,
  rslave: Propagation.RSLAVE,
  slave: Propagation.SLAVE,
} as const;
const CONSISTENCIES = {
  default: Consistency.DEFAULT,
  consistent: Consistency.CONSISTENT,
  cached: Consistency.CACHED,
  delegated: Consistency.DELEGATED,
} as const;
/** The options after SOURCE:TARGET that are read, or that mean what happens anyway. */
const SHORT_OPTIONS = new Set(["", "ro", "rw", "nocopy", ...Object.keys(PROPAGATIONS), ...Object.keys(CONSISTENCIES)]);
/** The options of a tmpfs that are read, or that mean what happens anyway. */
const TMPFS_READ =
  /^(?:(?:size|mode|uid|gid)=.*|ro|rw|exec|noexec|nosuid|nodev|defaults|async|nomand|atime|diratime|relatime|nostrictatime|r?private)$/;
/**
 * Other common options that the engine accepts. SwarmKit's mounts cannot hold them. A size in percent is of the node's
 * memory.
 */
const TMPFS_IGNORED =
  /^(?:suid|dev|sync|dirsync|mand|no(?:dir|rel)?atime|strictatime|r?(?:shared|slave|unbindable)|(?:nr_inodes|nr_blocks)=.+|size=\d+%)$/;
const SYNTAX_HINT = "use SOURCE:TARGET, such as ./data:/data, or only TARGET";
const SOCKET_OR_DEVICE = /^\/(?:dev|proc|sys)(?:\/|$)|[./]sock(?:et)?$/;
/** A drive of Windows, such as `C:\data` or `c:/data`. */
const DRIVE = /^[a-zA-Z]:[\\/]/;

/** Reads `volumes` and `tmpfs`. A later mount at the same target replaces an earlier one. */
export function readMounts(volumes: Field | undefined, tmpfs: Field | undefined, context: MountContext): Mount[] {
  const mounts = volumes ? readVolumes(volumes, context) : new Map<string, Mount>();
  for (const field of tmpfs?.list("orOne") ?? []) {
    const mount = readTmpfs(field, context);
    if (mounts.get(cleanPath(mount.target))?.type === Type.VOLUME) {
      context.notes.warn(
        `service ${context.service} has both a volume and a tmpfs at ${mount.target}; only the tmpfs is mounted, so data in ${mount.target} is lost when a task ends; to keep the data, remove that entry from "tmpfs:"`,
      );
    }
    mounts.set(cleanPath(mount.target), mount);
  }
  return [...mounts.values()];
}

/** @returns the last mount for each target */
function readVolumes(volumes: Field, context: MountContext): Map<string, Mount> {
  const all = volumes.list().map((field) => {
    const mount = field.isMapping ? readLong(field, context) : readShort(field, context);
    return { field, mount, key: cleanPath(mount.target) };
  });
  const last = new Map(all.map((one) => [one.key, one]));
  return new Map(inMountOrder(volumes.node, all).map(({ key }) => [key, last.get(key)!.mount]));
}

/** Adds a tmpfs for `shm_size`, for which SwarmKit has no field. Docker's nodes mount it too. */
export function withSharedMemory(mounts: Mount[], service: Field, name: string, notes: ComposeWarnings): Mount[] {
  const sizeBytes = readSize(service.textOf("shm_size"));
  if (!sizeBytes) return mounts;
  if (mounts.some(({ target }) => cleanPath(target) === SHM_PATH)) {
    notes.ignore(`shm_size beside a mount at ${SHM_PATH}`, name);
    return mounts;
  }
  return [...mounts, MountCodec.fromPartial({ type: Type.TMPFS, target: SHM_PATH, tmpfsOptions: { sizeBytes } })];
}

function readShort(field: Field, context: MountContext): Mount {
  const text = field.text().trim();
  if (DRIVE.test(text) && (text[2] === "\\" || text.split(":").length > 2)) {
    throw field.wrong("is a Windows path; use the path on the Linux nodes");
  }
  const [first = "", second, optionText, ...rest] = text.split(":");
  const target = second ?? first;
  if (rest.length > 0 || !target.startsWith("/")) throw field.wrong(`is not a valid mount; ${SYNTAX_HINT}`);
  const source = second === undefined ? "" : first;
  if (second !== undefined && source === "") throw field.wrong(`is not a valid mount; ${SYNTAX_HINT}`);
  const options = (optionText ?? "").split(",");
  const path = isPath(source) ? pathOf(source, field, context) : undefined;
  const isOfHost = !context.projectPaths || (path !== undefined && !context.projectPaths.has(path));
  for (const option of options) {
    // Only a path of the host would need a label of SELinux.
    if (/^z$/i.test(option) && !isOfHost) continue;
    if (!SHORT_OPTIONS.has(option)) context.notes.ignore(`the mount option ${option}`, context.service);
  }
  const isReadOnly = options.includes("ro");
  const propagation = options.find((one) => Object.hasOwn(PROPAGATIONS, one)) as keyof typeof PROPAGATIONS | undefined;
  const common = { target, readonly: isReadOnly };
  if (path !== undefined) {
    const createmountpoint = isCreated(path, context);
    return MountCodec.fromPartial({
      ...common,
      type: Type.BIND,
      source: path,
      bindOptions:
        propagation || createmountpoint
          ? { propagation: PROPAGATIONS[propagation ?? "rprivate"], createmountpoint }
          : undefined,
    });
  }
  return volumeMount(source, field, context, { ...common, nocopy: options.includes("nocopy") });
}

function readLong(field: Field, context: MountContext): Mount {
  const { notes, service } = context;
  checkKeys(field, MOUNT, notes, service, "volumes.");
  const kind = field.get("type")?.text() ?? "volume";
  for (const other of ["bind", "volume", "tmpfs", "image"]) {
    if (other !== kind && field.get(other)) notes.ignore(`volumes.${other} of a mount of type ${kind}`, service);
  }
  if (kind === "image") return readImage(field);
  const type = field.get("type")?.oneOf(TYPES) ?? Type.VOLUME;
  const target = field.get("target")?.text();
  if (target === undefined) throw field.error('the mount has no target; add a line such as "target: /data"');
  const source = field.get("source")?.text() ?? "";
  const common = {
    target,
    readonly: field.get("read_only")?.flag() ?? false,
    consistency: field.get("consistency")?.oneOf(CONSISTENCIES) ?? Consistency.DEFAULT,
  };
  if (type === Type.TMPFS) {
    if (source !== "") throw field.error('a tmpfs mount takes no source; remove "source:"');
    const options = field.get("tmpfs");
    if (options) checkKeys(options, TMPFS_OPTIONS, notes, service, "volumes.tmpfs.");
    const size = options?.get("size")?.bytes() ?? 0;
    const mode = options?.get("mode");
    return MountCodec.fromPartial({
      ...common,
      type,
      tmpfsOptions: options && { sizeBytes: size, mode: mode?.fileMode().mode ?? 0 },
    });
  }
  if (type === Type.BIND) {
    if (source === "") throw field.error('the mount has no source; add a line such as "source: /data"');
    const path = pathOf(source, field.get("source")!, context);
    return MountCodec.fromPartial({
      ...common,
      type,
      source: path,
      bindOptions: readBind(field.get("bind"), isCreated(path, context), context),
    });
  }
  // A group of the cluster's volumes belongs to no stack.
  const isGroup = type === Type.CLUSTER && source.startsWith("group:");
  if (type === Type.NPIPE || isGroup) return MountCodec.fromPartial({ ...common, type, source });
  const options = field.get("volume");
  if (options) checkKeys(options, VOLUME_OPTIONS, notes, service, "volumes.volume.");
  const mount = volumeMount(source, field, context, {
    ...common,
    nocopy: options?.get("nocopy")?.flag() ?? false,
    subpath: options?.get("subpath")?.text() ?? "",
    labels: options?.get("labels")?.labels() ?? {},
  });
  // A volume of the cluster has its options in the cluster.
  return type === Type.CLUSTER ? { ...mount, type, volumeOptions: undefined } : mount;
}

/** Compose creates what is missing. A directory in the place of a socket would keep its server from starting, though. */
function isCreated(path: string, { projectPaths }: MountContext): boolean {
  return projectPaths !== undefined && (projectPaths.has(path) || !SOCKET_OR_DEVICE.test(path));
}

function readBind(
  field: Field | undefined,
  createmountpoint: boolean,
  { notes, service }: MountContext,
): Partial<Mount["bindOptions"]> {
  if (!field) return createmountpoint ? { createmountpoint } : undefined;
  checkKeys(field, BIND, notes, service, "volumes.bind.");
  const recursive = field.get("recursive")?.oneOf({ enabled: "", disabled: "no", writable: "rw", readonly: "ro" });
  return {
    propagation: field.get("propagation")?.oneOf(PROPAGATIONS) ?? Propagation.RPRIVATE,
    createmountpoint: field.get("create_host_path")?.flag() ?? createmountpoint,
    nonrecursive: recursive === "no",
    readonlynonrecursive: recursive === "rw",
    readonlyforcerecursive: recursive === "ro",
  };
}

/** Reads a mount of an image, for which SwarmKit has no type of its own. */
function readImage(field: Field): Mount {
  const source = field.get("source")?.text();
  const target = field.get("target")?.text();
  if (source === undefined || target === undefined) throw field.error("an image mount requires source and target");
  const subpath = field.get("image")?.get("subpath")?.text() ?? "";
  return MountCodec.fromPartial({
    type: Type.VOLUME,
    source,
    target,
    volumeOptions: { subpath, driverConfig: { name: IMAGE_VOLUME_DRIVER, options: {} } },
  });
}

/** Reads an entry of `tmpfs`: `/run` or `/run:size=64m,mode=1777`. */
function readTmpfs(field: Field, { notes, service }: MountContext): Mount {
  const [target = "", optionText = ""] = field.text().split(":");
  if (!target.startsWith("/")) throw field.wrong("is not a valid tmpfs mount; use /run, or /run:size=64m");
  const written = optionText.split(",").filter((one) => one !== "");
  const options = written.filter((one) => !TMPFS_IGNORED.test(one));
  for (const one of written) if (!options.includes(one)) notes.ignore(`the tmpfs option ${one}`, service);
  const size = options.find((one) => one.startsWith("size="))?.slice("size=".length);
  const mode = options.find((one) => one.startsWith("mode="))?.slice("mode=".length);
  const sizeBytes = size === undefined ? 0 : readSize(size);
  if (sizeBytes === undefined || (mode !== undefined && !/^0*[0-7]{3,4}$/.test(mode))) {
    throw field.wrong("has an invalid size or mode; use /run:size=64m,mode=1777");
  }
  const owner = options.filter((one) => /^[ug]id=/.test(one));
  if (!owner.every(isOwnerOption))
    throw field.wrong("has an invalid uid or gid; use numbers, as in /run:uid=1000,gid=1000");
  const unknown = options.find((one) => !TMPFS_READ.test(one));
  if (unknown !== undefined) {
    throw field.wrong(
      `has the unsupported option ${unknown}; use size=, mode=, uid=, gid=, ro, rw, exec, noexec, nosuid, nodev`,
    );
  }
  // Of two opposite options the later one counts, as for mount(8).
  const isOn = (option: string, opposite: string) => options.lastIndexOf(option) > options.lastIndexOf(opposite);
  const list = [...(isOn("exec", "noexec") ? [["exec"]] : []), ...owner.map((one) => one.split("="))];
  const flags = list.length > 0 ? JSON.stringify(list) : "";
  const hasOptions = size !== undefined || mode !== undefined || flags !== "";
  return MountCodec.fromPartial({
    type: Type.TMPFS,
    target,
    readonly: isOn("ro", "rw"),
    tmpfsOptions: hasOptions
      ? { sizeBytes, mode: mode === undefined ? 0 : Number.parseInt(mode, 8), options: flags }
      : undefined,
  });
}

interface VolumeMountOptions {
  readonly target: string;
  readonly readonly: boolean;
  readonly nocopy?: boolean;
  readonly subpath?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

/** Mounts a volume that the files describe, or one without a name. */
function volumeMount(
  source: string,
  field: Field,
  context: MountContext,
  { nocopy = false, subpath = "", labels = {}, ...common }: VolumeMountOptions,
): Mount {
  const { names, notes, service, volumes, externalVolumes } = context;
  const own = nocopy || subpath !== "" ? { nocopy, subpath } : undefined;
  const hasLabels = Object.keys(labels).length > 0;
  if (source === "") {
    if (hasLabels) notes.ignore("volumes.volume.labels without a source", service);
    return MountCodec.fromPartial({ ...common, type: Type.VOLUME, volumeOptions: own });
  }
  const volume = volumes?.child(source);
  if (!volume) {
    throw field.error(
      `volume ${source} is not defined; add "${source}:" under the top-level key "volumes:", or write ./${source} if you mean a directory`,
    );
  }
  checkKeys(volume, VOLUME, notes, source, "volumes.");
  const external = externalName(volume, source);
  if (external !== undefined) {
    externalVolumes?.add(external);
    for (const key of ["driver", "driver_opts", "labels"]) {
      if (volume.get(key) || (key === "labels" && hasLabels)) notes.ignore(`${key} of an external volume`, source);
    }
    return MountCodec.fromPartial({ ...common, type: Type.VOLUME, source: external, volumeOptions: own });
  }
  const driver = volume.get("driver")?.text() ?? "";
  const options = volume.get("driver_opts")?.labels() ?? {};
  const device = context.projectPaths && boundDevice(driver, options);
  if (device) options.device = pathOf(device, volume.get("driver_opts")!.pairs().get("device")!.field, context);
  return MountCodec.fromPartial({
    ...common,
    type: Type.VOLUME,
    source: volume.get("name")?.text() || names.of(source),
    volumeOptions: {
      nocopy,
      subpath,
      labels: names.labels({ ...volume.get("labels")?.labels(), ...labels }),
      driverConfig: driver !== "" || Object.keys(options).length > 0 ? { name: driver, options } : undefined,
    },
  });
}

function isPath(source: string): boolean {
  return /^[./~]/.test(source);
}

/** `$PWD` and `$HOME` differ between teammates, so a path that begins with them is no more the host's than `.` and `~`. */
export function pathOf(source: string, field: Field, context: MountContext): string {
  const path = resolvedPath(source, field, context);
  const raw = field.node.kind === "scalar" ? field.node.raw : undefined;
  const variable = /^(?:\$\{\w+:?-)?\$\{?(PWD|HOME)\b/.exec(raw ?? "")?.[1];
  const start = variable && field.node.source.variables.get(variable);
  if (context.projectPaths && variable && !start && /^\$\{?\w+\}?[/:]/.test(raw!)) {
    throw field.wrong(`needs ${variable}, which is not set; use a path that begins with ./`);
  }
  if (!source.startsWith("/")) context.projectPaths?.set(path, source);
  else if (start && isWithin(source, cleanPath(start))) {
    context.projectPaths?.set(path, `${variable === "HOME" ? "~" : "."}/${posix.relative(start, path)}`);
  }
  return path;
}

/** Returns the path on the nodes. A relative one begins in the folder of the first file, on whichever host that was. */
function resolvedPath(source: string, field: Field, { home }: MountContext): string {
  if (DRIVE.test(source)) throw field.wrong("is a Windows path; use the path on the Linux nodes");
  if (source.startsWith("/")) return source;
  if (!/^~(?:\/|$)/.test(source)) return absolutePath(source, field.node.source.directory);
  if (home === undefined) throw field.wrong("needs HOME, which is not set; use an absolute path");
  return posix.join(home, source.slice(1));
}
