/** Determines the drivers, privileges and IPv6 support that a task needs on its node, and whether the node has them. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  type NodeDescription,
  type PluginDescription,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { IPV6_LABEL, isDockerNode, isTswarmAgent } from "../../model/labels/node-labels.js";
import { CDI_DEVICES, PRIVILEGE_PLUGIN } from "../../model/labels/spec-labels.js";
import { CONFIG_PLUGIN, isLanNetwork, LAN_DRIVERS } from "../../model/network/lan-networks.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { publishingOf } from "../../model/ports/publish-label.js";
import { hasDevice, neededDevices } from "../../model/privileges/host-devices.js";
import { readHostPrivileges, wantedPrivileges } from "../../model/privileges/host-privileges.js";
import { readWorkload, runtimeName } from "../../model/workload.js";

export interface NeededPlugin {
  readonly type:
    | "Volume"
    | "Network"
    | "Log"
    | "Runtime"
    | "Feature"
    | "Socket"
    | "Device"
    | typeof PRIVILEGE_PLUGIN
    | typeof CONFIG_PLUGIN;
  readonly name: string;
  /** Docker's nodes lack every "Feature". Those of tswarm have it, unless this says otherwise. */
  readonly isOn?: (description: NodeDescription | undefined) => boolean;
  /** Explains the lack of a feature for which tswarm may not be enough. */
  readonly advice?: string;
}

/** What the features say that a task needs on its node. */
export interface NodeNeeds {
  neededBy(task: Task): readonly NeededPlugin[];
}

/** The volume driver that every node has. Only engines support its options, and they list it among their plugins. */
const LOCAL_VOLUMES = "local";
/** Docker's own kind of generic task. Docker's nodes do not list runtimes. */
const PLUGIN_RUNTIME = "plugin";

/**
 * Lists what a task needs: volume drivers other than the local one, the runtime that runs it, the drivers of its
 * networks, the privileges that its node must allow, its devices, what the features that it uses declare, and its log
 * driver.
 */
export function neededPlugins(task: Task, features: NodeNeeds): readonly NeededPlugin[] {
  const workload = readWorkload(task.spec);
  const { runtime, settings } = workload;
  const needed: NeededPlugin[] = [];
  for (const { type, volumeOptions } of settings.mounts) {
    if (type !== MountType.VOLUME) continue;
    const { name = "", options = {} } = volumeOptions?.driverConfig ?? {};
    if (name !== "" && name !== LOCAL_VOLUMES) needed.push({ type: "Volume", name });
    else if (runtime === "process" && Object.keys(options).length > 0) {
      needed.push({ type: "Volume", name: LOCAL_VOLUMES });
    }
  }
  if (runtime !== "" && runtime !== "attachment") needed.push({ type: "Runtime", name: runtime });
  for (const { network } of task.networks) {
    const name = network?.driverState?.name ?? "";
    // Every engine has the predefined networks.
    if (name !== "" && !predefinedNetwork(network)) needed.push({ type: "Network", name });
    const config = isLanNetwork(network?.spec) && network?.spec?.configFrom?.value;
    if (config) needed.push({ type: CONFIG_PLUGIN, name: config });
  }
  if (workload.kind === "container") {
    const privileges = readHostPrivileges(workload.spec.labels);
    for (const name of wantedPrivileges(privileges)) needed.push({ type: PRIVILEGE_PLUGIN, name });
    if (privileges.cdiDevices) needed.push({ type: PRIVILEGE_PLUGIN, name: CDI_DEVICES });
    for (const name of neededDevices(workload.spec)) needed.push({ type: "Device", name });
  }
  needed.push(...features.neededBy(task));
  // If the service names no log driver, the cluster's default applies.
  const log = (task.logDriver ?? task.spec?.logDriver)?.name ?? "";
  // The agent keeps the output of a process, whatever its node's engine can do.
  if (log !== "" && log !== "none" && workload.kind !== "process") needed.push({ type: "Log", name: log });
  return needed;
}

/**
 * Whether the node has all plugins that are needed. A node that reports no engine has no plugins to miss. One that lists no log drivers, or no
 * runtimes, is of a kind that does not list them; but Docker's nodes are known to run no generic tasks other than plugins.
 */
export function hasPlugins(needed: readonly NeededPlugin[], { description }: Node): boolean {
  return needed.every((plugin) => hasPlugin(plugin, description));
}

/** Whether the task is a container and nothing on its node can start one now. */
export function lacksEngine({ spec }: Task, node: Node): boolean {
  return runtimeName(spec) === "container" && !hasPlugin({ type: "Runtime", name: "container" }, node.description);
}

export function hasPlugin(plugin: NeededPlugin, description: NodeDescription | undefined): boolean {
  if (plugin.type === "Feature")
    return isTswarmAgent(description) ? (plugin.isOn?.(description) ?? true) : !isDockerNode(description);
  if (plugin.type === "Device") return hasDevice(description, plugin.name);
  // On Docker's nodes the engine's own socket has the swarm's API.
  if (plugin.type === "Socket" && isDockerNode(description)) return true;
  // tswarm's agents list the drivers of the predefined networks for Docker's scheduler, but create no other networks with them.
  const isMade = plugin.name === "overlay" || LAN_DRIVERS.includes(plugin.name);
  if (plugin.type === "Network" && !isMade && isTswarmAgent(description)) return false;
  // Docker's nodes do not report their configurations.
  if (plugin.type === CONFIG_PLUGIN && isDockerNode(description)) return true;
  return !description?.engine || isAmong(plugin, description.engine.plugins);
}

function isAmong({ type, name }: NeededPlugin, plugins: readonly PluginDescription[]): boolean {
  let isListed = false;
  for (const plugin of plugins) {
    if (plugin.type !== type) continue;
    isListed = true;
    if (plugin.name === name || plugin.name === `${name}:latest`) return true;
  }
  if (isListed) return false;
  if (type === "Log") return true;
  return type === "Runtime" && (name === "container" || name === PLUGIN_RUNTIME || plugins.length === 0);
}

/** Whether one of the task's networks, other than ingress, has IPv6 enabled, or its ports are native. */
export function needsIpv6(task: Task): boolean {
  const isOnIpv6 = task.networks.some(({ network }) => network?.spec?.ipv6Enabled && !network.spec.ingress);
  return isOnIpv6 || hasNativeIpv6(publishingOf(task));
}

/**
 * Whether the node supports IPv6. Nothing is known of other kinds of engines, so they are
 * accepted.
 */
export function carriesIpv6({ description }: Node): boolean {
  if (!isTswarmAgent(description)) return true;
  const support = description?.engine?.labels[IPV6_LABEL];
  return support !== undefined && support !== "none";
}
