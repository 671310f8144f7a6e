/** Validates the label that makes bind mounts pinned volumes, and warns of its effects. Only changes are refused. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { PRE_START_OF_LABEL } from "../../../../model/hooks/pre-start.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { deniesHostAccess } from "../../../../model/privileges/host-access.js";
import { isSideFile } from "../../../../model/volumes/side-files.js";
import {
  cleanPath,
  createdDirectories,
  directoryNameReason,
  directoryOf,
  hostPathOf,
  isPinnedDirectory,
  isWithin,
  PIN_LABEL,
  pinnedTargets,
} from "../../../../model/volumes/volume-directories.js";
import {
  PER_NODE,
  slotUser,
  tasksAtOnce,
  VOLUME_SCOPE_LABEL,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { mountsOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { isOnNode } from "../../../task-rules/task-life.js";
import type { Survey, VolumeSurvey } from "./node-survey.js";
import { PINS } from "./records.js";
import type { VolumeWarning } from "./service-warnings.js";
import { volumeNamesOf } from "./volume-users.js";

const MAX_WARNINGS = 5;

/** @throws StatusError */
export function checkPinLabel({ spec, stored }: Pick<ServiceWrite, "spec" | "stored">): void {
  const known = labelProblems(stored?.spec);
  const problem = labelProblems(spec).find((one) => !known.includes(one));
  if (problem !== undefined) throw invalidArgument(problem);
}

function labelProblems(spec: ServiceSpec | undefined): readonly string[] {
  const mounts = mountsOf(spec);
  const misnamed = mounts.flatMap(({ type, source }) => {
    const path = type === MountType.VOLUME && directoryOf(source);
    return path
      ? `the volume name ${source} is reserved for the directory ${path}; mount the directory with type=bind`
      : [];
  });
  const targets = pinnedTargets(spec?.annotations);
  const problems = targets.flatMap((target) => targetProblem(target, spec!) ?? []);
  const paths = targets.flatMap((target) => directoryOf(useAt(target, spec!)?.name ?? "") ?? []);
  for (const outer of paths) {
    const inner = paths.find((path) => path !== outer && isWithin(path, outer));
    if (inner)
      problems.push(`${inner} lies inside ${outer}, and is already backed up with it; list only the outer mount`);
    const side = paths.find((path) => isSideFile(path, outer));
    if (side)
      problems.push(`${side} belongs to the database file ${outer}, whose backups include it; list only the database`);
  }
  return [...misnamed, ...problems.map((problem) => `label ${PIN_LABEL}: ${problem}`)];
}

function targetProblem(target: string, spec: ServiceSpec): string | undefined {
  const binds = mountsOf(spec).filter((mount) => hostPathOf(mount) !== undefined);
  const mount = binds.find((one) => cleanPath(one.target) === target);
  if (!mount) {
    const advice =
      binds.length === 0
        ? "remove the label, since named volumes are pinned without it"
        : `choose from ${binds.map((one) => one.target).join(", ")}`;
    return `${JSON.stringify(target)} is not the target of a bind mount, or of a volume with o=bind in its mount; ${advice}`;
  }
  const use = useAt(target, spec);
  if (!use)
    return `${hostPathOf(mount)} is a different directory for each node or task, so a later task would not find the data`;
  const reason = directoryNameReason(use.name);
  if (reason !== undefined) return `${hostPathOf(mount)} ${reason}; keep the data in a directory such as /srv/NAME`;
  if (volumeBinding(use, spec) !== "free") return undefined;
  return tasksAtOnce(spec) === undefined
    ? "a global service runs on every node, so its directories cannot be pinned; remove the label"
    : `this label contradicts ${VOLUME_SCOPE_LABEL}=${PER_NODE}; remove one of the labels`;
}

function useAt(target: string, spec: ServiceSpec) {
  return volumeUses(slotUser("", spec, 1)).find((use) => cleanPath(use.target) === target);
}

/** Lists the names of the directories that a service pins. */
export function directoriesOf(service: Service | undefined, read: StoreReader): readonly string[] {
  return [...new Set(service && volumeNamesOf(service, read))].filter((name) => directoryOf(name) !== undefined);
}

/** Says why a directory cannot be a volume on a node where the service runs, or on the only nodes that have it. */
export function directoryProblem(
  name: string,
  serviceId: string,
  survey: VolumeSurvey,
  read: StoreReader,
): string | undefined {
  const { found, vacant, refusals = new Map<string, string>() } = survey;
  const description = (nodeId: string) => read.get("node", nodeId)?.description;
  const used = read.find("task", "service", serviceId).flatMap((task) => (isOnNode(task) ? task.nodeId : []));
  const ofDocker = used.find((nodeId) => isDockerNode(description(nodeId)));
  if (ofDocker !== undefined) {
    return (
      `label ${PIN_LABEL}: the service runs on node ${nodeNameOf(read, ofDocker)}, which runs Docker; ` +
      'run "tsctl migrate host" there first'
    );
  }
  const { nodeId: holder = "", nodeName } = PINS.get(read, name) ?? {};
  const elsewhere = holder === "" ? undefined : used.find((nodeId) => nodeId !== holder);
  if (elsewhere !== undefined) {
    return (
      `label ${PIN_LABEL}: ${directoryOf(name)} is pinned to node ${nodeNameOf(read, holder, nodeName)}, and the service runs on ${nodeNameOf(read, elsewhere)}; ` +
      "if the nodes have different data, give each its own path; " +
      `to choose one node's copy, run "tsctl volume pin ${name} --node NODE"`
    );
  }
  const others = found.size > 0 || vacant?.size ? [] : [...refusals.keys()];
  const nodeId = [...used, ...others.filter((id) => !deniesHostAccess(description(id)))].find((id) => refusals.has(id));
  if (!nodeId) return undefined;
  return `label ${PIN_LABEL}: on node ${nodeNameOf(read, nodeId)}, ${refusals.get(nodeId)}`;
}

/** Warns where a pinned directory is missing, or is not protected by its pin. @param service as it would be */
export function directoryWarnings(read: StoreReader, service: Service, survey: Survey): readonly VolumeWarning[] {
  const warnings = directoriesOf(service, read).flatMap((name) => {
    const path = directoryOf(name)!;
    const { found, vacant, silent } = survey(name);
    const isNowhere = found.size + silent.size === 0 && !vacant?.size && !PINS.get(read, name)?.hasData;
    const sharer = read.all("service").find((other) => other.id !== service.id && mountsUnpinned(other, path));
    const use = volumeUses(slotUser(service.id, service.spec, 1)).find((one) => one.name === name);
    const isSpread = use && volumeBinding(use, service.spec) === "shared" && !PINS.get(read, name)?.nodeId;
    return [
      isNowhere &&
        !createdDirectories(service.spec?.annotations, mountsOf(service.spec)).includes(name) && {
          kind: "missing",
          warning: `no node has the directory ${path}, so no task can start: create it, or run "tsctl backup restore ${name}"`,
        },
      sharer &&
        `service ${serviceName(sharer)} also mounts ${path}, and is not stopped when that path is backed up or restored; ` +
          `give that service the label ${PIN_LABEL} too`,
      isSpread &&
        `${path} is not pinned to a node, because that works only for a service with one replica; ` +
          "each task of this service uses the directory of the node that it runs on",
    ].flatMap((warning) => warning || []);
  });
  return warnings.slice(0, MAX_WARNINGS);
}

function mountsUnpinned({ spec }: Service, path: string): boolean {
  if (spec?.annotations?.labels[PRE_START_OF_LABEL] !== undefined) return false;
  return mountsOf(spec).some(
    (mount) => cleanPath(hostPathOf(mount) ?? "") === path && !isPinnedDirectory(mount, spec?.annotations),
  );
}
