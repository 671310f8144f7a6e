import type { Command } from "commander";
import {
  type ContainerSpec,
  ContainerSpec as ContainerSpecCodec,
  type TaskSpec,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import { type ProcessSpec, ProcessSpec as ProcessSpecCodec } from "../../../api/generated/tswarm/v1/process.js";
import { isSignal } from "../../../model/process/process-rules.js";
import {
  containerVariables,
  processVariables,
  variableEntries,
  variableLabels,
} from "../../../model/secrets/secret-variables.js";
import { processRuntime, readWorkload } from "../../../model/workload.js";
import { repeated } from "../../command-maker.js";
import { CommandError, UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty, withoutUndefined } from "../../flag-reader.js";
import { parseAddress, parseHost } from "../../values/address.js";
import { parseWhole } from "../../values/amount.js";
import { parseDuration } from "../../values/duration.js";
import { splitPair } from "../../values/pair.js";
import { parseDirectory, parseHostname, parseSignal, parseUser } from "../../values/text.js";
import { CONTAINERS_ONLY } from "../refused-flags.js";
import { type ContainerEdit, readContainerEdit } from "./container.js";
import { editFiles, type FileEdit, readSecretEnvEdit } from "./files.js";
import { type HealthEdit, readHealthEdit } from "./health.js";
import { asksForDns, asksForLists, editLists, type ListEdits, type Lists } from "./lists.js";
import { editMounts, type MountEdit, readMountEdit } from "./mounts.js";
import type { NamedValuesEdit } from "./named-values.js";
import { editRights, type RightsEdit, readRightsEdit } from "./rights.js";

/** The requested changes of the command that a service runs, in whichever runtime. Absent fields keep their values. */
export interface RuntimeEdit extends Partial<Lists> {
  /** The program and its arguments; for a container only its arguments. */
  readonly command?: readonly string[];
  readonly envAdd: readonly string[];
  readonly envRemove: readonly string[];
  readonly dir?: string;
  readonly user?: string;
  readonly hostname?: string;
  readonly stopSignal?: string;
  readonly stopGracePeriod?: Duration;
  readonly pidsLimit?: number;
  /** The changes of lists that are not replaced as a whole. */
  readonly lists?: ListEdits;
  readonly health?: HealthEdit;
  readonly files?: FileEdit;
  readonly secretEnv?: NamedValuesEdit;
  readonly mounts?: MountEdit;
  readonly rights?: RightsEdit;
  /** The changes that only apply to a container, and the first flag that asks for one. */
  readonly container?: ContainerEdit;
  readonly containerFlag?: string;
}

const FROM_SECRET = "secret for the variable";

/** Adds the flags for the user, directory, name resolution and stopping of a task's command. */
export function addCommandFlags(command: Command): void {
  command
    .option("-u, --user <user>", "Username or UID (format: USER[:GROUP])")
    .option("--group <group>", "Set a supplementary user group (repeatable)", repeated)
    .option("-w, --dir <path>", "Working directory (default: the image's, or /)")
    .option("--workdir <path>", "Alias for --dir")
    .option("--hostname <name>", "Hostname of the tasks")
    .option("--host <name:address>", "Set a custom host-to-IP mapping in /etc/hosts (repeatable)", repeated)
    .option("--dns <address>", "Set a custom DNS server (repeatable)", repeated)
    .option("--dns-search <domain>", "Set a custom DNS search domain (repeatable)", repeated)
    .option("--dns-option <option>", "Set a DNS option (repeatable)", repeated)
    .option("--stop-signal <signal>", "Signal to stop a task (default: the image's, or SIGTERM)")
    .option("--stop-grace-period <duration>", "Time to wait before force killing a task (default: 10s)");
}

/** Adds --limit-pids, which the help lists under resources although the runtime specification stores it. */
export function addPidsLimitFlag(command: Command): void {
  command.option("--limit-pids <number>", "Limit the number of processes and threads (0 for unlimited)");
}

/** Reads the flags that create and update share. @throws UsageError */
export function readRuntimeFlags(flags: FlagReader): Omit<RuntimeEdit, "envAdd" | "envRemove"> {
  if (flags.has("--dir")) flags.refuse(["--workdir"], "cannot be combined with its alias --dir");
  const containerFlag = Object.keys(CONTAINERS_ONLY).find((flag) => flags.has(flag));
  return withoutUndefined({
    containerFlag,
    container: containerFlag === undefined ? undefined : readContainerEdit(flags),
    health: readHealthEdit(flags),
    secretEnv: readSecretEnvEdit(flags),
    mounts: readMountEdit(flags),
    rights: readRightsEdit(flags),
    dir: flags.value("--dir", parseDirectory) ?? flags.value("--workdir", parseDirectory),
    user: flags.value("--user", parseUser),
    groups: flags.valuesIfGiven("--group", nonEmpty),
    hostname: flags.value("--hostname", parseHostname),
    stopSignal: flags.value("--stop-signal", parseSignal),
    stopGracePeriod: flags.value("--stop-grace-period", parseDuration),
    pidsLimit: flags.value("--limit-pids", parseWhole),
    hosts: flags.valuesIfGiven("--host", parseHost),
    dnsNameservers: flags.valuesIfGiven("--dns", parseAddress),
    dnsSearch: flags.valuesIfGiven("--dns-search", nonEmpty),
    dnsOptions: flags.valuesIfGiven("--dns-option", nonEmpty),
  });
}

/** Returns the arguments of a container, which are given after its flags or in --args. @throws UsageError when they are given in both places */
export function readArguments(flags: FlagReader, args: readonly string[]): readonly string[] {
  if (args.length > 0) flags.refuse(["--args"], "cannot be combined with arguments after the flags");
  return args;
}

export function emptyProcess(): ProcessSpec {
  return ProcessSpecCodec.fromPartial({});
}

export function emptyContainer(): ContainerSpec {
  return ContainerSpecCodec.fromPartial({});
}

/** Returns the process that a task runs; undefined when it runs something else. @throws CommandError when the payload is malformed */
export function processOf(task: TaskSpec | undefined): ProcessSpec | undefined {
  const workload = readWorkload(task);
  if (workload.kind === "process") return workload.spec;
  if (workload.kind === "container" || workload.problem === undefined) return undefined;
  throw new CommandError(`cannot read the service's process spec: ${workload.problem}`);
}

/** Returns the runtime of a task with the changes. @throws UsageError when they do not fit the runtime */
export function editRuntime(task: TaskSpec, edit: RuntimeEdit): TaskSpec["runtime"] {
  const process = processOf(task);
  if (process !== undefined) return processRuntime(editProcess(process, edit));
  if (task.runtime?.$case === "container")
    return { $case: "container", value: editContainer(task.runtime.value, edit) };
  if (isEmptyEdit(edit)) return task.runtime;
  throw new UsageError(
    "tsctl cannot change what this service runs, because its tasks are neither containers nor processes",
  );
}

function editProcess(process: ProcessSpec, edit: RuntimeEdit): ProcessSpec {
  const {
    envAdd,
    envRemove,
    lists,
    health,
    files,
    mounts,
    rights,
    secretEnv,
    container: _,
    containerFlag,
    ...rest
  } = edit;
  if (containerFlag !== undefined) throw new UsageError(`${containerFlag}: ${CONTAINERS_ONLY[containerFlag]}`);
  if (edit.stopSignal !== undefined && !isSignal(edit.stopSignal)) {
    throw new UsageError(
      `--stop-signal: ${edit.stopSignal} is a real-time signal, which is not supported for processes`,
    );
  }
  const env = editEnv(process.env, envAdd, envRemove);
  return {
    ...process,
    ...rest,
    ...editLists({ ...process, ...rest }, lists),
    ...editFiles(process, files),
    ...(rights ? editRights(process, rights) : {}),
    mounts: mounts ? editMounts(process.mounts, mounts, true) : process.mounts,
    healthcheck: health ? health(process.healthcheck, false) : process.healthcheck,
    env: secretEnv ? variableEntries(secretEnv(processVariables({ ...process, env }), FROM_SECRET), env) : env,
  };
}

function editContainer(container: ContainerSpec, edit: RuntimeEdit): ContainerSpec {
  const { command, envAdd, envRemove, dnsNameservers, dnsSearch, dnsOptions, lists, ...others } = edit;
  const { health, files, mounts, rights, secretEnv, container: change, containerFlag: _, ...rest } = others;
  const dns = withoutUndefined({ nameservers: dnsNameservers, search: dnsSearch, options: dnsOptions });
  const before = { ...(container.dnsConfig ?? { nameservers: [], search: [], options: [] }), ...dns };
  const { groups, hosts, ...after } = editLists(
    {
      groups: rest.groups ?? container.groups,
      hosts: rest.hosts ?? container.hosts,
      dnsNameservers: before.nameservers,
      dnsSearch: before.search,
      dnsOptions: before.options,
    },
    lists,
  );
  const hasDns = Object.keys(dns).length > 0 || asksForDns(lists);
  const changed = change?.(container) ?? container;
  return {
    ...changed,
    ...rest,
    groups,
    hosts,
    ...editFiles(container, files),
    ...(rights ? editRights(container, rights) : {}),
    mounts: mounts ? editMounts(container.mounts, mounts, false) : container.mounts,
    healthcheck: health ? health(container.healthcheck, true) : container.healthcheck,
    args: command ?? changed.args,
    env: editEnv(container.env, envAdd, envRemove),
    ...(secretEnv && { labels: variableLabels(secretEnv(containerVariables(changed), FROM_SECRET), changed.labels) }),
    dnsConfig: hasDns
      ? { nameservers: after.dnsNameservers, search: after.dnsSearch, options: after.dnsOptions }
      : container.dnsConfig,
  };
}

function editEnv(env: readonly string[], add: readonly string[], remove: readonly string[]): string[] {
  const values = new Map(env.map((text) => [splitPair(text)[0], text]));
  for (const name of remove) {
    if (!values.delete(name)) throw new UsageError(`--env-rm: the service has no environment variable ${name}`);
  }
  for (const text of add) values.set(splitPair(text)[0], text);
  return [...values.values()];
}

function isEmptyEdit({ envAdd, envRemove, lists, files, mounts, rights, ...rest }: RuntimeEdit): boolean {
  const changes = [
    envAdd,
    envRemove,
    ...[files?.secrets, files?.configs, mounts, rights?.ulimits].flatMap((edit) =>
      edit ? [edit.add, edit.remove] : [],
    ),
    ...(rights ? [rights.capabilityAdd, rights.capabilityDrop] : []),
  ];
  return (
    changes.every((list) => list.length === 0) &&
    !asksForLists(lists) &&
    Object.keys(withoutUndefined(rest)).length === 0
  );
}

export { withoutUndefined };
