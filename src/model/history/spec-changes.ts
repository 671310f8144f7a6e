/**
 * Lists the differences between two specifications of a service, in the words of tsctl's flags. Environment values, commands, options of volumes
 * and of log drivers, and credentials never appear in them. The module is pure.
 */

import {
  type ContainerSpec,
  ContainerSpec_Isolation as Isolation,
  EndpointSpec_ResolutionMode as ResolutionMode,
  type ServiceSpec,
  type TaskSpec,
} from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  type GenericResource,
  type HealthConfig,
  type Mount,
  Mount_Type as MountType,
  type PortConfig,
  Mount_BindOptions_Propagation as Propagation,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  type Resources,
  RestartPolicy_RestartCondition as RestartCondition,
  type SecretReference,
  type UpdateConfig,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { asWritten, recordsOf, recordText } from "../images/service-images.js";
import { type PortRange, portRanges, publishedText, targetText } from "../ports/port-ranges.js";
import { changeWithoutCommand } from "../secrets/hidden-arguments.js";
import { variableName } from "../secrets/variable-name.js";
import { serviceNetworks } from "../service-spec.js";
import { BY_HAND_LABEL, DEFAULTS_LABEL, OVERRIDES_LABEL } from "../stacks/compose-meaning.js";
import { NANO } from "../text/amount.js";
import { formatBytes, formatEnum } from "../text/format.js";
import { containerOf, readWorkload, type WorkloadSettings } from "../workload.js";
import { Fields } from "./field-changes.js";

/** The field that changes with the credentials for the image's registry. */
export const CREDENTIALS_FIELD = "registry-auth";

/**
 * Compares two specifications, as stored or as clients see them. The order of variables, mounts and similar lists does not count.
 * @param before undefined for a new service: all fields that are set are listed then
 * @param networkName returns the name of a network; networks are named as in the specification without it
 */
export function specChanges(
  before: ServiceSpec | undefined,
  after: ServiceSpec,
  networkName: (id: string) => string = (id) => id,
): FieldChange[] {
  if (before === after) return [];
  const changes = fieldsOf(after, networkName).since(before && fieldsOf(before, networkName));
  return [...(before ? digestChanges(before, after) : []), ...changes.map(changeWithoutCommand)];
}

/** Lists all fields that are set. Unlike {@link specChanges}, it shows commands as the specification has them. */
export function specSettings(spec: ServiceSpec, networkName: (id: string) => string): FieldChange[] {
  return fieldsOf(spec, networkName).since();
}

/** Lists the tags that stay and now stand for another image. */
function digestChanges(before: ServiceSpec, after: ServiceSpec): FieldChange[] {
  const earlier = recordsOf(before);
  return [...recordsOf(after)].flatMap(([tag, record]) => {
    const old = recordText(earlier.get(tag));
    const now = recordText(record);
    if (old === "" || old === now) return [];
    return [{ field: "image", before: `${tag} (${old})`, after: `${tag} (${now})`, hidden: false }];
  });
}

function fieldsOf(stored: ServiceSpec, networkName: (id: string) => string): Fields {
  const spec = asWritten(stored);
  const fields = new Fields();
  addWorkload(fields, spec.task);
  addMode(fields, spec);
  for (const { target, aliases, addresses, driverAttachmentOpts } of serviceNetworks(spec)) {
    const name = networkName(target);
    fields.set(`network ${name}`, ["attached", ...aliases.map((alias) => `alias=${alias}`), ...addresses].join());
    fields.setEach(`network ${name} driver-opt`, driverAttachmentOpts);
  }
  fields.set("publish", spec.endpoint && portRanges(spec.endpoint.ports).map(portText).join(" "));
  if (spec.endpoint?.mode) fields.set("endpoint-mode", formatEnum(ResolutionMode, spec.endpoint.mode));
  const {
    [OVERRIDES_LABEL]: _overrides,
    [DEFAULTS_LABEL]: _defaults,
    [BY_HAND_LABEL]: _byHand,
    ...labels
  } = spec.annotations?.labels ?? {};
  fields.setLabels("label", labels);
  if (spec.task) addTask(fields, spec.task);
  addUpdate(fields, "update", spec.update);
  addUpdate(fields, "rollback", spec.rollback);
  return fields;
}

function addMode(fields: Fields, { mode }: ServiceSpec): void {
  if (mode?.$case === "replicated") fields.set("replicas", String(mode.value.replicas));
  else fields.set("mode", mode?.$case.replace("Job", "-job"));
  if (mode?.$case !== "replicatedJob") return;
  fields.set("replicas", String(mode.value.totalCompletions));
  fields.set("max-concurrent", mode.value.maxConcurrent);
}

function addWorkload(fields: Fields, task: TaskSpec | undefined): void {
  const workload = readWorkload(task);
  const container = containerOf(task);
  if (workload.kind !== "container") fields.set("runtime", workload.runtime);
  if (workload.kind === "process") fields.setWords("command", workload.spec.command);
  if (workload.kind === "other" && task?.runtime?.$case === "generic") {
    fields.hide("payload", task.runtime.value.payload?.value.toString("base64") ?? "");
  }
  if (container) addContainer(fields, container);
  addSettings(fields, workload.settings);
}

function addContainer(fields: Fields, container: ContainerSpec): void {
  fields.set("image", container.image);
  fields.setWords("entrypoint", container.command);
  fields.setWords("args", container.args);
  if (container.pullOptions) fields.hide(CREDENTIALS_FIELD, container.pullOptions.registryAuth);
  fields.setLabels("container-label", container.labels);
  fields.set("init", container.init?.toString());
  fields.set("tty", container.tty);
  fields.set("stdin-open", container.openStdin);
  fields.set("read-only", container.readOnly);
  fields.set("oom-score-adj", container.oomScoreAdj);
  fields.setEach("sysctl", container.sysctls);
  if (container.isolation) fields.set("isolation", formatEnum(Isolation, container.isolation));
  const { noNewPrivileges, apparmor, seccomp, selinuxContext, credentialSpec } = container.privileges ?? {};
  fields.set("security-opt no-new-privileges", noNewPrivileges);
  fields.set("security-opt apparmor", apparmor && (apparmor.mode ? "unconfined" : "default"));
  fields.set("security-opt seccomp", seccomp && ["default", "unconfined", "custom"][seccomp.mode]);
  if (seccomp?.profile.length) fields.hide("security-opt seccomp profile", seccomp.profile.toString());
  fields.set("security-opt label", selinuxContext && optionsText(selinuxContext).join());
  if (credentialSpec) fields.hide("credential-spec", JSON.stringify(credentialSpec));
}

function addSettings(fields: Fields, settings: WorkloadSettings): void {
  for (const entry of settings.env) fields.hide(`env ${variableName(entry)}`, entry);
  fields.set("workdir", settings.dir);
  fields.set("user", settings.user);
  fields.setList("group", settings.groups);
  fields.set("hostname", settings.hostname);
  fields.setList("host", settings.hosts);
  fields.setList("dns", settings.dns.nameservers);
  fields.setList("dns-search", settings.dns.search);
  fields.setList("dns-option", settings.dns.options);
  for (const mount of settings.mounts) addMount(fields, mount);
  for (const { secretName, secretId, target } of settings.secrets) {
    fields.set(`secret ${target?.value.name ?? secretName}`, fileText(secretName, secretId, target));
  }
  for (const { configName, configId, target } of settings.configs) {
    const file = target?.$case === "file" ? target : undefined;
    fields.set(`config ${file?.value.name ?? configName}`, fileText(configName, configId, file));
  }
  fields.set("stop-signal", settings.stopSignal);
  fields.setDuration("stop-grace-period", settings.stopGracePeriod);
  fields.set("limit-pids", settings.pidsLimit);
  fields.setList("cap-add", settings.capabilityAdd);
  fields.setList("cap-drop", settings.capabilityDrop);
  for (const { name, soft, hard } of settings.ulimits) fields.set(`ulimit ${name}`, `${soft}:${hard}`);
  if (settings.healthcheck) addHealth(fields, settings.healthcheck);
}

function addMount(fields: Fields, mount: Mount): void {
  const { type, source, target, readonly, consistency, bindOptions, volumeOptions, tmpfsOptions } = mount;
  const { driverConfig, labels = {}, ...volume } = volumeOptions ?? {};
  const propagation = bindOptions?.propagation && formatEnum(Propagation, bindOptions.propagation);
  const options = { source, readonly, consistency, ...bindOptions, propagation, ...volume, ...tmpfsOptions };
  const all = { type: formatEnum(MountType, type), ...options, "volume-driver": driverConfig?.name };
  fields.set(`mount ${target}`, optionsText(all).join());
  fields.setLabels(`mount ${target} volume-label`, labels);
  fields.hideEach(`mount ${target} volume-opt`, driverConfig?.options);
}

/** The id tells a secret from an earlier one of its name. */
function fileText(name: string, id: string, target: SecretReference["target"]): string {
  const { uid = "", gid = "", mode = 0 } = target?.value ?? {};
  const owner = { uid: uid !== "0" && uid, gid: gid !== "0" && gid, mode: mode !== 0o444 && mode && mode.toString(8) };
  return [`source=${name}`, ...optionsText({ id: id.slice(0, 12), ...owner })].join();
}

function addHealth(fields: Fields, { test, interval, timeout, retries, startPeriod, startInterval }: HealthConfig) {
  const [kind, ...command] = test;
  if (kind === "CMD-SHELL") fields.set("health-cmd", command.join(" "));
  else fields.setWords("health-cmd", test);
  fields.setDuration("health-interval", interval);
  fields.setDuration("health-timeout", timeout);
  fields.set("health-retries", retries);
  fields.setDuration("health-start-period", startPeriod);
  fields.setDuration("health-start-interval", startInterval);
}

function addTask(fields: Fields, { resources, restart, placement, logDriver, forceUpdate }: TaskSpec): void {
  addResources(fields, "limit", resources?.limits);
  addResources(fields, "reserve", resources?.reservations);
  fields.set("memory-swap", resources?.swapBytes?.toString());
  fields.set("memory-swappiness", resources?.memorySwappiness?.toString());
  if (restart) {
    fields.set("restart-condition", flagValue(RestartCondition, restart.condition));
    fields.setDuration("restart-delay", restart.delay);
    fields.set("restart-max-attempts", restart.maxAttempts);
    fields.setDuration("restart-window", restart.window);
  }
  if (placement) {
    const spread = placement.preferences.map(({ Preference }) => `spread=${Preference?.value.spreadDescriptor}`);
    const platforms = placement.platforms.map(({ os, architecture }) => `${os}/${architecture}`);
    fields.setList("constraint", placement.constraints);
    fields.setList("placement-pref", spread);
    fields.setList("platform", platforms);
    fields.set("replicas-max-per-node", placement.maxReplicas);
  }
  fields.set("log-driver", logDriver?.name);
  fields.hideEach("log-opt", logDriver?.options);
  fields.set("force", forceUpdate);
}

function addResources(fields: Fields, kind: string, resources: Resources | undefined): void {
  if (!resources) return;
  const { nanoCpus, memoryBytes, generic } = resources;
  fields.set(`${kind}-cpu`, nanoCpus / NANO);
  // A rounded size could be the same before and after.
  const size = formatBytes(memoryBytes);
  if (memoryBytes) fields.set(`${kind}-memory`, size.includes(".") ? `${memoryBytes} bytes` : size);
  fields.setList(kind === "limit" ? "limit-generic-resource" : "generic-resource", generic.map(resourceText));
}

function addUpdate(fields: Fields, kind: string, config: UpdateConfig | undefined): void {
  if (!config) return;
  fields.set(`${kind}-parallelism`, String(config.parallelism));
  fields.setDuration(`${kind}-delay`, config.delay);
  fields.set(`${kind}-failure-action`, flagValue(FailureAction, config.failureAction));
  fields.setDuration(`${kind}-monitor`, config.monitor);
  fields.set(`${kind}-max-failure-ratio`, Number(config.maxFailureRatio.toPrecision(6)));
  fields.set(`${kind}-order`, flagValue(UpdateOrder, config.order));
}

function resourceText({ resource }: GenericResource): string {
  return `${resource?.value.kind}=${resource?.value.value}`;
}

function portText(port: PortRange<PortConfig>): string {
  const { publishedPort, protocol, publishMode } = port;
  const mode = publishMode === PublishMode.HOST ? ",mode=host" : "";
  return `${publishedPort ? `${publishedText(port)}:` : ""}${targetText(port)}/${formatEnum(Protocol, protocol)}${mode}`;
}

/** Writes the options that are set, as `--mount` takes them. */
function optionsText(options: object): readonly string[] {
  return Object.entries(options).flatMap(([key, value]) => (value ? [value === true ? key : `${key}=${value}`] : []));
}

function flagValue(names: Readonly<Record<number, string>>, value: number): string {
  return formatEnum(names, value).replaceAll(" ", "-");
}
