/**
 * The forms of the cluster's objects for the dashboard's viewers, for clients without full access and for plans: without the values that may be passwords.
 * Names stay, so that one can see that there is a value. This module is pure.
 */

import type { Cluster, Config, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec, ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Annotations, Driver, Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FieldChange, Revision } from "../../api/generated/tswarm/v1/history.js";
import type { IngressStatus, RouteShare } from "../../api/generated/tswarm/v1/ingress.js";
import type { ScheduleStatus } from "../../api/generated/tswarm/v1/schedules.js";
import type { ListPinsResponse, VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import type { NodeVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { BACKUP_LABEL } from "../backups/labels.js";
import { isHookLabel, readableHooks, writeHooks } from "../hooks/lifecycle-hooks.js";
import { PRE_START_LABEL, PreStartError, type PreStartStep, readPreStart, writePreStart } from "../hooks/pre-start.js";
import { isSecretHeader } from "../ingress/http-settings.js";
import { PRIMARY_CHECK_LABEL } from "../readiness/readiness-checks.js";
import { withHiddenError } from "../status/task-report.js";
import { readUpdate, withUpdate } from "../status/update-report.js";
import { volumeKind } from "../volumes/volume-use.js";
import { processRuntime, readWorkload } from "../workload.js";
import { argumentsAfter, checkWithoutArguments, scriptWithoutArguments, withoutArguments } from "./hidden-arguments.js";
import { errorWithOptions, errorWithoutValues, HIDDEN, stepValues, withoutValues } from "./hidden-values.js";
import { variableName } from "./variable-name.js";

type Values = Readonly<Record<string, string>>;

/** The history keeps these for operators: where backups are, and the URLs of a CA and a DNS provider, which may hold a token. */
const PRIVATE_FIELD = /^(repository|acme-directory|dns-endpoint)$/;

const services = new WeakMap<Service, Service>();
const tasks = new WeakMap<Task, Task>();

export function viewerService(service: Service): Service {
  const { spec, previousSpec } = service;
  return getOrAdd(services, service, () => ({
    ...serviceWithSafeError(service),
    spec: spec && viewerSpec(spec),
    previousSpec: previousSpec && viewerSpec(previousSpec),
  }));
}

export function viewerTask(task: Task): Task {
  return getOrAdd(tasks, task, () => ({
    ...task,
    status: task.status && withHiddenError(task.status, errorWithoutValues(task)),
    spec: task.spec && viewerTaskSpec(task.spec),
    serviceAnnotations: viewerAnnotations(task.serviceAnnotations),
    logDriver: viewerDriver(task.logDriver),
  }));
}

/** Hides the values in the error that the status of the update quotes. */
export function serviceWithSafeError(service: Service): Service {
  const { spec, previousSpec, updateStatus } = service;
  if (!updateStatus) return service;
  const quote = (text: string): string =>
    [spec, previousSpec].reduce(
      (rest, one) => rest && withoutValues(rest, one?.task, spec?.annotations?.name, stepValues(one)),
      text,
    );
  return { ...service, updateStatus: withUpdate(updateStatus, readUpdate(updateStatus), { quote }) };
}

/** Hides environment values and arguments in a task's error, for lists and for the progress of a wait. */
export function taskWithSafeError(task: Task): Task {
  const error = errorWithOptions(task);
  return task.status && error !== task.status.err ? { ...task, status: withHiddenError(task.status, error) } : task;
}

export function viewerSpec(spec: ServiceSpec): ServiceSpec {
  return { ...spec, annotations: viewerAnnotations(spec.annotations), task: spec.task && viewerTaskSpec(spec.task) };
}

export function viewerConfig(config: Config): Config {
  return { ...config, spec: config.spec && { ...config.spec, data: Buffer.alloc(0) } };
}

export function viewerVolume(volume: NodeVolume): NodeVolume {
  return { ...volume, labels: viewerLabels(volume.labels), options: viewerVolumeOptions(volume.options) };
}

export function viewerMove(move: VolumeMove): VolumeMove {
  return { ...move, volumes: move.volumes.map((volume) => ({ ...volume, labels: viewerLabels(volume.labels) })) };
}

export function viewerPins(pins: ListPinsResponse): ListPinsResponse {
  return { ...pins, moves: pins.moves.map(viewerMove) };
}

/** The default log driver has options, and the URL and the options of an external CA may hold a token. */
export function viewerCluster({ rootCa, spec, ...cluster }: Cluster): Cluster {
  const caConfig = spec?.caConfig && {
    ...spec.caConfig,
    externalCas: spec.caConfig.externalCas.map((ca) => ({ ...ca, url: HIDDEN, options: hidden(ca.options) })),
  };
  return {
    ...cluster,
    rootCa: rootCa && { ...rootCa, joinTokens: undefined },
    spec: spec && { ...spec, caConfig, taskDefaults: undefined },
  };
}

/** Request headers, and the URLs of a CA and of a DNS provider, may hold a token. The diagnosis needs the domains. */
export function viewerIngress({ settings, ...status }: IngressStatus): IngressStatus {
  const dns = settings?.dns && { ...settings.dns, secret: "", endpoint: settings.dns.endpoint && HIDDEN };
  return {
    ...status,
    settings: settings && { ...settings, acmeDirectory: settings.acmeDirectory && HIDDEN, dns },
    policies: status.policies.map(({ policy, ...rest }) => ({
      ...rest,
      policy: policy && { ...policy, settings: viewerLabels(policy.settings) },
    })),
    routes: status.routes.map(({ route, ...rest }) => ({
      ...rest,
      route: route && { ...route, shares: route.shares.map(viewerShare) },
    })),
  };
}

function viewerShare(share: RouteShare): RouteShare {
  if (!share.rules) return share;
  const requestHeaders = share.rules.requestHeaders.map(({ name, value }) => ({ name, value: value && HIDDEN }));
  return { ...share, rules: { ...share.rules, requestHeaders } };
}

/** The reason of a run under way is its task's error, as the node has sent it. */
export function viewerSchedule(status: ScheduleStatus): ScheduleStatus {
  return { ...status, active: status.active.map((run) => ({ ...run, reason: "" })) };
}

export function viewerRevision(revision: Revision): Revision {
  return { ...revision, spec: revision.spec && viewerSpec(revision.spec), changes: revision.changes.map(viewerChange) };
}

export function viewerChange(change: FieldChange): FieldChange {
  const { field, before, after } = change;
  return PRIVATE_FIELD.test(field) ? { ...change, before: before && HIDDEN, after: after && HIDDEN } : change;
}

function viewerTaskSpec(spec: TaskSpec): TaskSpec {
  return { ...spec, runtime: viewerRuntime(spec), logDriver: viewerDriver(spec.logDriver) };
}

function viewerRuntime(spec: TaskSpec): TaskSpec["runtime"] {
  const workload = readWorkload(spec);
  if (workload.kind === "container") {
    const { command, args, labels } = workload.spec;
    const shownArgs = argumentsAfter(command, args);
    return {
      $case: "container",
      value: { ...viewerSettings(workload.spec), args: shownArgs, labels: viewerContainerLabels(labels) },
    };
  }
  if (workload.kind === "process") return processRuntime(viewerSettings(workload.spec));
  const { runtime } = spec;
  // A payload that cannot be read may hold anything, as that of a Docker plugin holds its environment.
  return runtime?.$case === "generic" ? { ...runtime, value: { ...runtime.value, payload: undefined } } : runtime;
}

function viewerSettings<Spec extends Pick<ContainerSpec, "command" | "env" | "healthcheck" | "mounts">>(
  spec: Spec,
): Spec {
  return {
    ...spec,
    command: withoutArguments(spec.command),
    healthcheck: spec.healthcheck && { ...spec.healthcheck, test: checkWithoutArguments(spec.healthcheck.test) },
    env: spec.env.map(viewerVariable),
    mounts: spec.mounts.map(viewerMount),
  };
}

/** @param entry such as "KEY=value" */
export function viewerVariable(entry: string): string {
  const name = variableName(entry);
  return name === entry ? entry : `${name}=${HIDDEN}`;
}

function viewerMount(mount: Mount): Mount {
  if (!mount.volumeOptions) return mount;
  const { driverConfig: driver, labels } = mount.volumeOptions;
  const driverConfig = driver && { ...driver, options: viewerVolumeOptions(driver.options) };
  return { ...mount, volumeOptions: { ...mount.volumeOptions, driverConfig, labels: viewerLabels(labels) } };
}

/** Whether a volume's data is on its node is read from its options, so the result still says that much. */
function viewerVolumeOptions(options: Values): Values {
  const kind = volumeKind({ driver: "", options, labels: {} });
  if (kind === "local") return hidden(options);
  return { ...hidden(options), ...(kind === "remote" ? { o: `addr=${HIDDEN}` } : { type: "tmpfs" }) };
}

/** The options of a log driver may hold its credentials. */
function viewerDriver(driver: Driver | undefined): Driver | undefined {
  return driver && { ...driver, options: hidden(driver.options) };
}

function viewerAnnotations(annotations: Annotations | undefined): Annotations | undefined {
  return annotations && { ...annotations, labels: viewerLabels(annotations.labels) };
}

/** The label with the pre-start steps holds their environment, and the commands of a dump and request headers may hold a password. */
export function viewerLabels(labels: Values): Values {
  const steps = labels[PRE_START_LABEL];
  const shown = steps === undefined ? labels : { ...labels, [PRE_START_LABEL]: viewerSteps(steps) };
  const commands = [BACKUP_LABEL.dump, BACKUP_LABEL.load].filter((key) => key in labels);
  const headers = Object.keys(labels).filter((key) => isSecretHeader(key, labels[key]!));
  return { ...shown, ...Object.fromEntries([...commands, ...headers].map((key) => [key, HIDDEN])) };
}

export function viewerContainerLabels(labels: Values): Values {
  const shown = (name: string, text: string): string => {
    if (isHookLabel(name)) return writeHooks(readableHooks(text).map(viewerCommand));
    return name === PRIMARY_CHECK_LABEL ? scriptWithoutArguments(text) : text;
  };
  return Object.fromEntries(Object.entries(labels).map(([name, text]) => [name, shown(name, text)]));
}

/** Words why a client without full access may not filter by these labels: a match would confirm a guess of a hidden value. */
export function labelFilterRefusal(wanted: readonly (readonly [name: string, value: string])[]): string | undefined {
  const withCommands: readonly string[] = [PRE_START_LABEL, BACKUP_LABEL.dump, BACKUP_LABEL.load, PRIMARY_CHECK_LABEL];
  const found = wanted.find(
    ([name, value]) =>
      value !== "" && (withCommands.includes(name) || isHookLabel(name) || isSecretHeader(name, value)),
  );
  return found && `the value of label ${found[0]} is hidden from this client; filter by the label's name alone`;
}

/** @param step a pre-start step or a hook */
function viewerCommand<Step extends Pick<PreStartStep, "command" | "environment">>(step: Step): Step {
  const { command, environment } = step;
  return { ...step, command: command && withoutArguments(command), environment: environment && hidden(environment) };
}

function viewerSteps(text: string): string {
  try {
    return writePreStart(readPreStart(text).map(viewerCommand));
  } catch (error) {
    if (error instanceof PreStartError) return "";
    throw error;
  }
}

export function hidden(values: Values): Values {
  return Object.fromEntries(Object.keys(values).map((name) => [name, HIDDEN]));
}
