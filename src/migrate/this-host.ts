/** Observes the two programs that can make this host a node: its Docker Engine and tswarmd. */
import { join } from "node:path";
import { EngineClient } from "../agent/engine/engine-client.js";
import { LocalNodeService, type NodeInfoResponse } from "../api/generated/tswarm/v1/node.js";
import type { EngineIdentity } from "../model/nodes/unsupported-engines.js";
import { type Connection, DeniedError, UnreachableError } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { ROOT_FILE } from "../security/node-certificate/certificate-store.js";
import { readCertificateFile } from "./docker-state/key-file.js";
import { MigrationFolder, type MigrationRecord } from "./move/move-folder.js";
import type { Side } from "./survey.js";

/** The fields of the engine's `GET /info` that a move depends on. */
export interface EngineInfo extends EngineIdentity {
  readonly Name: string;
  readonly ServerVersion: string;
  readonly DockerRootDir: string;
  readonly LiveRestoreEnabled: boolean;
  readonly Runtimes?: Readonly<Record<string, unknown>>;
  readonly FirewallBackend?: { readonly Driver: string; readonly Info?: readonly (readonly [string, string])[] };
  readonly Swarm: {
    readonly NodeID: string;
    readonly LocalNodeState: "" | "inactive" | "pending" | "active" | "error" | "locked";
    readonly ControlAvailable: boolean;
    readonly Error: string;
    readonly RemoteManagers: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
  };
}

export interface ThisHost {
  readonly engine: EngineClient;
  readonly engineInfo: EngineInfo;
  /** What tswarmd says of itself; undefined while it does not run. */
  readonly daemon: NodeInfoResponse | undefined;
  /** The program that is a node of a cluster, Docker where both are; undefined where neither is. */
  readonly side: Side | undefined;
  /** The id of that node; "" while it is not known, as on a locked manager of Docker. */
  readonly nodeId: string;
  /** The move that was begun on this host and has not ended. */
  readonly record: MigrationRecord | undefined;
}

/** @returns undefined while tswarmd does not run @throws DeniedError for a user other than root */
export async function daemonInfo(node: Connection): Promise<NodeInfoResponse | undefined> {
  try {
    return await node.call(LocalNodeService.info, {});
  } catch (error) {
    if (error instanceof UnreachableError && !(error instanceof DeniedError)) return undefined;
    throw error;
  }
}

/** Connects to the engine, and observes the host for the first time. @throws as {@link observeHost} */
export function openHost(engineSocket: string, daemon: NodeInfoResponse | undefined): Promise<ThisHost> {
  return observeHost(new EngineClient(engineSocket), daemon);
}

/** @throws ClientError when the engine does not answer */
export async function observeHost(engine: EngineClient, daemon: NodeInfoResponse | undefined): Promise<ThisHost> {
  const engineInfo = await askEngine<EngineInfo>(engine, "/info");
  const record = daemon && new MigrationFolder(daemon.stateDir).record();
  const facts = { engine, engineInfo, daemon, record };
  const { LocalNodeState: state, NodeID: nodeId } = engineInfo.Swarm;
  if (state !== "" && state !== "inactive") return { ...facts, side: "docker", nodeId };
  return daemon?.nodeId
    ? { ...facts, side: "tswarm", nodeId: daemon.nodeId }
    : { ...facts, side: undefined, nodeId: "" };
}

/** Returns the folder in which the engine keeps its membership of a swarm. */
export function swarmFolderOf({ engineInfo }: ThisHost): string {
  return join(engineInfo.DockerRootDir, "swarm");
}

/** Returns the roots that the host's side trusts, in PEM; undefined on neither side. */
export function trustedRoots(host: ThisHost): string | undefined {
  if (host.side === "docker") return readCertificateFile(swarmFolderOf(host), ROOT_FILE);
  return host.side && host.daemon?.rootCa.toString();
}

/** Whether a manager of the host's side answers here. */
export function isManager({ side, engineInfo, daemon }: ThisHost): boolean {
  return side === "docker" ? engineInfo.Swarm.ControlAvailable : daemon?.controlAvailable === true;
}

/** Returns the managers that the host's side knows, as "HOST:PORT" each. */
export function knownManagers({ side, engineInfo, daemon }: ThisHost): readonly string[] {
  if (side === "docker") return (engineInfo.Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr);
  return daemon?.managers.map(({ addr }) => addr) ?? [];
}

/** Reads a path of the engine's API. @throws ClientError */
export function askEngine<Answer>(engine: EngineClient, path: string): Promise<Answer> {
  return engine.json<Answer>({ path }).catch((error: Error) => {
    throw new ClientError(error.message);
  });
}
