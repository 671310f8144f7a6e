/**
 * Finds the settings that a specification can hold, but that no node applies. Ignoring them neither loses data nor opens access, so they are accepted
 * with a warning. The module is pure.
 */
import type { Network } from "../api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Mode, type ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
} from "../api/generated/docker/swarmkit/v1/types.js";
import { PRE_STOP_FAILURE_LABEL, pausesOnPreStop } from "./hooks/early-pre-stop.js";
import { hooksOf } from "./hooks/lifecycle-hooks.js";
import { hasHostlessCheck, serviceRouting } from "./ingress/http-routes.js";
import { isLanNetwork } from "./network/lan-networks.js";
import { algorithmOf, PREFER_LABEL, prefersSameNode } from "./network/load-balancing.js";
import { namesWithoutEffect } from "./network/name-warnings.js";
import { PREDEFINED_NETWORKS, predefinedNetwork } from "./network/node-local-networks.js";
import { SANDBOX_SYSCTLS, sysctlPath } from "./network/sandbox-sysctls.js";
import { asksForNativeIpv6, hasNativeIpv6, NATIVE_IPV6_LABEL } from "./ports/native-ipv6.js";
import { portRanges, publishedText, targetText } from "./ports/port-ranges.js";
import { hasSinglePrimary, readinessWithoutEffect } from "./readiness/readiness-checks.js";
import { isJob, serviceNetworks } from "./service-spec.js";
import { containerOf } from "./workload.js";

/** A preference that spreads tasks: over the values of a label, or over the nodes themselves, as happens in any case. */
const SPREAD = /^(?:(?:node|engine)\.labels\..+|node\.(?:id|hostname))$/is;

/**
 * Lists the settings that have no effect, each in one line.
 * @param networks the networks that are known; any other is taken for an ordinary overlay, unless it is named host or bridge
 */
export function settingsWithoutEffect(spec: ServiceSpec, networks: readonly Network[]): readonly string[] {
  return [
    ...ofNetworks(spec, networks),
    ...ofAlgorithm(spec),
    ...ofNativePorts(spec),
    ...namesWithoutEffect(spec),
    ...ofTask(spec),
    ...ofPreStop(spec),
    ...readinessWithoutEffect(spec),
  ];
}

/** Returns whether {@link settingsWithoutEffect} needs the cluster's networks for a specification. */
export function dependsOnNetworks(spec: ServiceSpec): boolean {
  const hasHostPorts = spec.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.HOST);
  const concernsAll = hasHostPorts || prefersSameNode(spec) || ofSysctls(spec).length > 0;
  return serviceNetworks(spec).some(({ aliases }) => aliases.length > 0 || concernsAll);
}

function* ofNetworks(spec: ServiceSpec, networks: readonly Network[]): Iterable<string> {
  const attachments = serviceNetworks(spec);
  const ports = spec.endpoint?.ports ?? [];
  let local: string | undefined;
  let lan: string | undefined;
  let hasOverlay = false;
  // A port in ingress mode puts the tasks on the ingress network, which is never internal.
  let isCutOff = attachments.length > 0 && ports.every(({ publishMode }) => publishMode === PublishMode.HOST);
  for (const { target, aliases, addresses, driverAttachmentOpts } of attachments) {
    const network = networks.find((one) => one.id === target || one.spec?.annotations?.name === target);
    const predefined = network ? predefinedNetwork(network) : PREDEFINED_NETWORKS.find((name) => name === target);
    local ??= predefined;
    hasOverlay ||= predefined === undefined && !isLanNetwork(network?.spec);
    if (!network?.spec?.internal) isCutOff = false;
    if (isLanNetwork(network?.spec) && !network?.spec?.internal) lan ??= network?.spec?.annotations?.name;
    for (const alias of predefined ? aliases : [])
      yield `the alias ${alias} has no effect, because network ${predefined} has no service discovery`;
    for (const address of addresses) yield `the static address ${address} has no effect; use a network alias`;
    for (const option of Object.keys(driverAttachmentOpts))
      yield `the driver option ${option} has no effect on a service's network; remove it`;
  }
  if (local === undefined) yield* ofSysctls(spec);
  if (prefersSameNode(spec)) yield* ofPreference(spec, hasOverlay);
  for (const port of portRanges(ports)) {
    const { publishMode, publishedPort, targetPort } = port;
    if (publishMode !== PublishMode.HOST) continue;
    if (local === "host" && publishedPort !== 0 && publishedPort !== targetPort) {
      yield `port ${targetText(port)} is not published as ${publishedText(port)}; on network host, the container listens on the node's own ports`;
    }
    if (lan !== undefined) {
      yield `port ${targetText(port)} is not published in host mode; use the task's address on network ${lan}, or ingress mode`;
    }
    if (isCutOff) {
      yield `port ${targetText(port)} is not published, because all networks of the service are internal; add a network that is not internal, or publish the port in ingress mode instead of host mode`;
    }
  }
}

function* ofAlgorithm(spec: ServiceSpec): Iterable<string> {
  const algorithm = algorithmOf(spec);
  if (algorithm === "round-robin" || spec.endpoint?.mode !== Mode.DNSRR) return;
  yield `the algorithm ${algorithm} has no effect in endpoint mode dnsrr, where clients choose a task; use endpoint mode vip, or the algorithm round-robin`;
}

function* ofPreference(spec: ServiceSpec, hasOverlay: boolean): Iterable<string> {
  const hasMeshPort = spec.endpoint?.ports.some(({ publishMode }) => publishMode !== PublishMode.HOST);
  const isRouted = serviceRouting(spec)?.target !== undefined && !hasHostlessCheck(spec.annotations?.labels);
  const isEntered = hasMeshPort || isRouted;
  const noEffect = `label ${PREFER_LABEL} has no effect`;
  if (hasSinglePrimary(spec.task)) yield `${noEffect} with a single primary, which gets all connections`;
  else if (isEntered) {
    if (algorithmOf(spec) !== "source-hash") return;
    yield `with label ${PREFER_LABEL}, source-hash keeps a client with one task only while the client connects to the same node`;
  } else if (spec.endpoint?.mode === Mode.DNSRR)
    yield `${noEffect} in endpoint mode dnsrr, where clients choose a task`;
  else if (!hasOverlay) yield `${noEffect} without an overlay network, a port in ingress mode or an HTTP route`;
}

function* ofNativePorts(spec: ServiceSpec): Iterable<string> {
  if (!asksForNativeIpv6(spec) || hasNativeIpv6(spec)) return;
  yield `label ${NATIVE_IPV6_LABEL} has no effect without a published port; HTTP routes serve IPv6 clients without it`;
}

function ofSysctls({ task }: ServiceSpec): readonly string[] {
  return Object.entries(containerOf(task)?.sysctls ?? {}).flatMap(([name, value]) => {
    const needed = SANDBOX_SYSCTLS[sysctlPath(name)];
    if (needed === undefined || needed === value.trim()) return [];
    return `the sysctl ${name} has no effect; nodes keep it at ${needed} for overlay networks and published ports`;
  });
}

function* ofTask({ task }: ServiceSpec): Iterable<string> {
  for (const preference of task?.placement?.preferences ?? []) {
    const text = preference.Preference?.value.spreadDescriptor ?? "";
    if (SPREAD.test(text)) continue;
    yield `the placement preference ${JSON.stringify(text)} has no effect; use node.labels.NAME or engine.labels.NAME`;
  }
  const { swapBytes = -1, limits } = task?.resources ?? {};
  if (limits?.generic.length) yield "a limit on generic resources has no effect, because they can only be reserved";
  const container = containerOf(task);
  if (!container) return;
  if (swapBytes >= 0 && !limits?.memoryBytes) yield "a swap limit has no effect without a memory limit";
  for (const { type, target, tmpfsOptions } of container.mounts) {
    const isSet = tmpfsOptions && (tmpfsOptions.sizeBytes !== 0 || tmpfsOptions.mode !== 0);
    if (isSet && type !== MountType.TMPFS)
      yield `the tmpfs options of mount ${target} have no effect, because the mount is not a tmpfs`;
  }
}

function* ofPreStop(spec: ServiceSpec): Iterable<string> {
  if (!pausesOnPreStop(spec.annotations)) return;
  const noEffect = `label ${PRE_STOP_FAILURE_LABEL} has no effect`;
  if (isJob(spec)) yield `${noEffect} on a job`;
  else if (hooksOf(spec.task, "pre_stop").length === 0) yield `${noEffect} without a pre_stop hook`;
}
