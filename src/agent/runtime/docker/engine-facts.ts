/** Reads what an engine adds to its node's description, as dockerd does in Swarm mode: its labels and its plugins. */
import type { PluginDescription } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { CONFIG_PLUGIN, LAN_DRIVERS } from "../../../model/network/lan-networks.js";
import type { EngineInfo } from "../../engine/engine-types.js";

const PLUGIN_TYPES: Readonly<Record<string, string>> = { "docker.volumedriver": "Volume", "docker.logdriver": "Log" };

/** Returns the `labels` of daemon.json, except those by which tswarm describes the node. */
export function engineLabels(info: EngineInfo | undefined): Readonly<Record<string, string>> {
  const pairs = (info?.Labels ?? []).map((text) => /^([^=]+)=(.*)$/s.exec(text)?.slice(1) ?? []);
  return Object.fromEntries(pairs.filter(([name]) => name !== undefined && !name.startsWith("tswarm.")));
}

/** Lists the drivers macvlan and ipvlan, as Docker's scheduler expects them, and the configurations for them. */
export function lanPlugins({ Plugins: own, NetworkConfigs: configs = [] }: EngineInfo): readonly PluginDescription[] {
  return [
    ...LAN_DRIVERS.filter((name) => own?.Network?.includes(name)).map((name) => ({ type: "Network", name })),
    ...configs.map((name) => ({ type: CONFIG_PLUGIN, name })),
  ];
}

/** Lists the volume and log drivers: the engine's own, and those of `docker plugin install` that are enabled. */
export function enginePlugins({
  Plugins: own,
  ManagedPlugins: managed = [],
}: EngineInfo): readonly PluginDescription[] {
  const plugins = [
    ...(own?.Volume ?? []).map((name) => ({ type: "Volume", name })),
    ...(own?.Log ?? []).map((name) => ({ type: "Log", name })),
    ...managed.flatMap(({ Name: name, Enabled: isEnabled, Config: config }) =>
      (isEnabled ? (config?.Interface?.Types ?? []) : []).flatMap((text) => {
        const type = PLUGIN_TYPES[text.replace(/\/.*/, "")];
        return type === undefined ? [] : [{ type, name }];
      }),
    ),
  ];
  return [...new Map(plugins.map((plugin) => [`${plugin.type} ${plugin.name}`, plugin])).values()];
}
