/** The DNS settings of a node's Docker Engine, which apply to containers that have none of their own. The module is pure. */
import { isIP } from "node:net";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isMadeByDocker } from "../labels/task-label.js";
import { containerOf } from "../workload.js";

/** Managers send a task with this label unless its service is unchanged since version 0.7.0, which ignored these settings. */
export const ENGINE_DNS_LABEL = "com.tswarm.engine-dns";
/** Stands for the engine where a node reports who has chosen a name server that fails. */
export const CHOSEN_BY_ENGINE = "engine";

export interface EngineDns {
  readonly servers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

export function usesEngineDns(task: Task): boolean {
  if (containerOf(task.spec) === undefined) return false;
  return task.serviceAnnotations?.labels[ENGINE_DNS_LABEL] !== undefined || isMadeByDocker(task);
}

/**
 * Reads the settings from both places that dockerd(8) takes them from. It does not start with one setting in both.
 * @param words the command line of dockerd
 * @param config the content of daemon.json
 * @returns undefined if the engine has none
 */
export function parseEngineDns(
  words: readonly string[],
  config: Readonly<Record<string, unknown>>,
): EngineDns | undefined {
  const valuesOf = (flag: string, key: string): readonly string[] => {
    const ofFlags = flagValues(words, flag);
    const values: readonly unknown[] = ofFlags.length > 0 ? ofFlags : [config[key]].flat();
    // Each value becomes one word of resolv.conf.
    return values.filter((value): value is string => typeof value === "string" && /^\S+$/.test(value));
  };
  const servers = valuesOf("--dns", "dns").filter((address) => isIP(address) !== 0);
  const search = valuesOf("--dns-search", "dns-search");
  const options = valuesOf("--dns-opt", "dns-opts");
  return servers.length + search.length + options.length > 0 ? { servers, search, options } : undefined;
}

function flagValues(words: readonly string[], flag: string): readonly string[] {
  return words.flatMap((word, at) => {
    if (word.startsWith(`${flag}=`)) return word.slice(flag.length + 1);
    return words[at - 1] === flag ? word : [];
  });
}
