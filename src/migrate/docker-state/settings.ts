/** Reads the addresses that dockerd keeps in its swarm folder. */
import { join } from "node:path";
import { damaged, readText } from "./files.js";

export interface DockerManager {
  readonly nodeId: string;
  /** HOST:PORT */
  readonly addr: string;
}

/** What Docker has not recorded is empty, which is usual on a node that has joined without these flags. */
export interface DockerSettings {
  /** HOST:PORT */
  readonly listenAddr: string;
  /** HOST:PORT */
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  /** The address of this host that the engine chose at `docker swarm init`, without a port. */
  readonly localAddr: string;
  /** The managers that the node knew last. */
  readonly managers: readonly DockerManager[];
}

/** @throws ClientError for a damaged file */
export function readDockerSettings(swarmFolder: string): DockerSettings {
  const settings = readJson(join(swarmFolder, "docker-state.json"));
  const managers = readJson(join(swarmFolder, "state.json"));
  return {
    listenAddr: textOf(settings, "ListenAddr"),
    advertiseAddr: textOf(settings, "AdvertiseAddr"),
    dataPathAddr: textOf(settings, "DataPathAddr"),
    localAddr: textOf(settings, "LocalAddr"),
    managers: (Array.isArray(managers) ? managers : [])
      .map((manager: unknown) => ({ nodeId: textOf(manager, "node_id"), addr: textOf(manager, "addr") }))
      .filter(({ addr }) => addr !== ""),
  };
}

function readJson(path: string): unknown {
  const text = readText(path);
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    throw damaged(path, "it is not JSON");
  }
}

function textOf(object: unknown, key: string): string {
  const value = (object as Record<string, unknown> | null | undefined)?.[key];
  return typeof value === "string" ? value : "";
}
