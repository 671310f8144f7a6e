/** Takes a host's Docker Engine out of its swarm, and puts it back as the same node. The engine keeps running. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { EngineError } from "../../agent/engine/engine-error.js";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { CERTIFICATE_FILE, KEY_FILE, ROOT_FILE } from "../../security/node-certificate/certificate-store.js";
import { readDockerIdentity } from "../docker-state/identity.js";
import { certificatePath, readCertificateFile, readDockerKeyFile } from "../docker-state/key-file.js";
import { readDockerSettings } from "../docker-state/settings.js";
import { isManagerCertificate } from "../temporary-manager.js";
import { swarmFolderOf, type ThisHost } from "../this-host.js";
import type { SavedIdentity } from "./move-folder.js";

const DEFAULT_LISTEN = "0.0.0.0:2377";
/** The file by which a starting engine knows that it is in a swarm. It writes the file itself when it joins or initializes one. */
const MEMBERSHIP_FILE = "docker-state.json";
const NOT_MEMBER = /not part of a swarm/;
/** Leaving removes every task container, and joining waits 20 s for a manager. */
const CHANGE_TIMEOUT_MS = 120_000;

/** Whether the engine runs a manager, or has not yet replaced a manager's certificate, whose key may be locked. */
export function dockerManages(host: ThisHost): boolean {
  const folder = swarmFolderOf(host);
  return (
    host.engineInfo.Swarm.ControlAvailable ||
    isManagerCertificate(readCertificateFile(folder, CERTIFICATE_FILE)) ||
    readDockerKeyFile(folder).isLocked
  );
}

export function dockerIdentity(host: ThisHost): SavedIdentity {
  const folder = swarmFolderOf(host);
  const { certificatePem, keyPem, rootPem } = readDockerIdentity(folder);
  const { listenAddr, advertiseAddr, dataPathAddr } = readDockerSettings(folder);
  return { certificate: certificatePem, key: keyPem, rootCa: rootPem, listenAddr, advertiseAddr, dataPathAddr };
}

/**
 * Leaves the swarm. The engine handles one such request at a time, so this also waits for one that a killed command has sent.
 * @param isForced ends the swarm of an only manager
 */
export async function leaveDocker(host: ThisHost, isForced: boolean): Promise<void> {
  const query = { force: isForced ? "1" : undefined };
  try {
    await host.engine.json({ method: "POST", path: "/swarm/leave", query, timeoutMs: CHANGE_TIMEOUT_MS });
  } catch (error) {
    if (!(error instanceof EngineError && NOT_MEMBER.test(error.message))) throw error;
  }
  // An interrupted return to Docker has left its files, which the engine would use at its next `swarm init` or `join`.
  const folder = swarmFolderOf(host);
  emptyFolder(folder);
  // The engine does not sync its removals, and after a power failure both programs would be the node.
  if (existsSync(folder)) await syncFolder(folder);
}

/** Joins as the node of the identity: the engine uses the certificate that it finds, and then needs no token. */
export async function joinDocker(host: ThisHost, identity: SavedIdentity, manager: string): Promise<void> {
  const folder = swarmFolderOf(host);
  mkdirSync(join(folder, "certificates"), { recursive: true, mode: 0o700 });
  replaceFileSync(certificatePath(folder, ROOT_FILE), identity.rootCa, { mode: 0o644 });
  replaceFileSync(certificatePath(folder, KEY_FILE), identity.key);
  replaceFileSync(certificatePath(folder, CERTIFICATE_FILE), identity.certificate, { mode: 0o644 });
  // With a token that is none, an engine that rejected the certificate fails, and does not become a new node.
  const body = { ...addressesOf(identity), RemoteAddrs: [manager], JoinToken: "none" };
  await host.engine.json({ method: "POST", path: "/swarm/join", body, timeoutMs: CHANGE_TIMEOUT_MS });
}

/** Copies the engine's folder `swarm` durably. */
export async function copyDockerState(host: ThisHost, target: string): Promise<void> {
  rmSync(target, { recursive: true, force: true });
  await copy([swarmFolderOf(host)], target);
}

/**
 * Makes the engine the only manager of the swarm in a copy of its folder.
 * @param spec the swarm's specification: the engine would reset autolock without it
 * @param keyFile replaces a locked key file, which the engine cannot open here; it locks the file again
 */
export async function restoreDocker(host: ThisHost, saved: string, spec: unknown, keyFile?: string): Promise<void> {
  const folder = swarmFolderOf(host);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  emptyFolder(folder);
  const entries = readdirSync(saved).filter((name) => name !== MEMBERSHIP_FILE);
  await copy(
    entries.map((name) => join(saved, name)),
    folder,
  );
  if (keyFile !== undefined) replaceFileSync(certificatePath(folder, KEY_FILE), keyFile);
  const body = { ...addressesOf(readDockerSettings(saved)), ForceNewCluster: true, Spec: spec };
  await host.engine.json({ method: "POST", path: "/swarm/init", body, timeoutMs: CHANGE_TIMEOUT_MS });
}

function addressesOf(settings: Pick<SavedIdentity, "listenAddr" | "advertiseAddr" | "dataPathAddr">) {
  const { listenAddr, advertiseAddr, dataPathAddr } = settings;
  return { ListenAddr: listenAddr || DEFAULT_LISTEN, AdvertiseAddr: advertiseAddr, DataPathAddr: dataPathAddr };
}

/** The log files are mostly zeros, which `cp` leaves as holes. */
async function copy(sources: readonly string[], target: string): Promise<void> {
  const run = promisify(execFile);
  try {
    await run("cp", ["--archive", "--sparse=always", "--", ...sources, target]);
    await run("sync", ["--file-system", "--", target]);
  } catch (error) {
    const { stderr, message } = error as Error & { readonly stderr?: string };
    throw new Error((stderr || message).split("\n", 1)[0]);
  }
}

/** The folder itself stays, since it may be a mount point. */
function emptyFolder(folder: string): void {
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true, force: true });
}
