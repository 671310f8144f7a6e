/**
 * Reads and writes what a node knows of its membership in the cluster: its id, its role, the managers, and the addresses that it was told
 * to use. With this file in the state folder a daemon continues without any flag; without it the node is in no cluster.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DriverChoice } from "../../model/network/load-balancing.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import type { AddressInterfaces } from "../addresses/choose.js";
import type { VpnInterface } from "../addresses/vpn.js";

export interface KnownManager {
  readonly nodeId: string;
  /** The "HOST:PORT" at which the manager is reached. */
  readonly address: string;
}

export interface Membership {
  readonly nodeId: string;
  readonly role: "manager" | "worker";
  /** Whether its manager was removed from the cluster's managers while the cluster has not yet said that the node is a worker. */
  readonly isExpelled: boolean;
  /** The managers' addresses that were given when the node joined, "HOST:PORT" each. */
  readonly joinAddresses: readonly string[];
  /** The managers as the cluster lists them, including this node while it is one. */
  readonly managers: readonly KnownManager[];
  readonly settings: NodeSettings;
}

/** Settings that belong to a node's membership. They are given once and then kept. */
export interface NodeSettings {
  readonly hostname?: string;
  readonly controlSocket?: string;
  /** The "ADDRESS:PORT" on which a manager listens. */
  readonly listenAddress?: string;
  /** The "ADDRESS:PORT" that is advertised to other nodes; when absent, the address that leads to the managers. */
  readonly advertiseAddress?: string;
  readonly dataPathAddress?: string | undefined;
  /** The interfaces by which these three addresses were given; the addresses follow them. */
  readonly interfaces?: AddressInterfaces;
  /** The address of a router with 1:1 NAT, which the node announces for its tunnels in place of its own. */
  readonly natAddress?: string | undefined;
  /** Whether a tunnel has worked at the host's own address although it advertises another. It then stays there. */
  readonly isReachedDirectly?: boolean;
  /** The VPN interface that the node uses, which may be missing when the daemon starts. */
  readonly vpn?: VpnInterface | undefined;
  /** The UDP port of the overlays, which is the same in the whole cluster. */
  readonly dataPathPort?: number;
  /** The cluster's choice of a load balancer, as the node has last heard it; auto when absent. */
  readonly clusterLoadBalancer?: DriverChoice;
}

const NODE_ID = /^[0-9a-z]{25}$/;

export class MembershipError extends Error {
  override readonly name = "MembershipError";
}

/** The name of the file in the state folder. */
const MEMBERSHIP_FILE = "membership.json";
/**
 * While this file exists and {@link MEMBERSHIP_FILE} does not, the node is entering a cluster. After a crash in that phase the other files
 * are of no use.
 */
const MARK_FILE = "joining";

/**
 * Reads the membership file in the state folder.
 * @returns undefined for a node that is in no cluster yet.
 * @throws MembershipError when the file cannot be used
 */
export function readMembership(stateDir: string): Membership | undefined {
  const [path] = membershipFiles(stateDir);
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new MembershipError(`cannot read ${path}: ${(error as Error).message}`);
  }
  const remedy = "restore the file from a backup, or empty the state directory and join again";
  let stored: unknown;
  try {
    stored = JSON.parse(text);
  } catch (error) {
    throw new MembershipError(`${path} is damaged (${(error as Error).message}); ${remedy}`);
  }
  if (!isMembership(stored)) throw new MembershipError(`${path} has unexpected contents; ${remedy}`);
  return stored;
}

/** Replaces the file atomically: a crash leaves the old file or the new one. From then on the node is a member. */
export function writeMembership(stateDir: string, membership: Membership): void {
  const [path, temporary] = membershipFiles(stateDir);
  replaceFileSync(path, `${JSON.stringify(membership, null, 2)}\n`, { temporary });
}

/** Removes the file, and also what a crash within {@link writeMembership} has left. */
export function removeMembership(stateDir: string): void {
  for (const path of membershipFiles(stateDir)) rmSync(path, { force: true });
}

/** Marks that the node enters a cluster. After a crash between this and {@link writeMembership} the next start has to clean up. */
export function markJoining(stateDir: string): void {
  writeFileSync(join(stateDir, MARK_FILE), "", { mode: 0o600, flush: true });
}

export function isMarkedJoining(stateDir: string): boolean {
  return existsSync(join(stateDir, MARK_FILE));
}

export function unmarkJoining(stateDir: string): void {
  rmSync(join(stateDir, MARK_FILE), { force: true });
}

/** Returns the addresses of the managers on other nodes, starting with those that the cluster lists. */
export function otherManagers({ nodeId, managers, joinAddresses }: OwnManagers): readonly string[] {
  const own = managers.find((one) => one.nodeId === nodeId)?.address;
  const others = managers.filter((one) => one.nodeId !== nodeId).map((one) => one.address);
  return [...new Set([...others, ...joinAddresses])].filter((address) => address !== own);
}

type OwnManagers = Pick<Membership, "nodeId" | "managers" | "joinAddresses">;

function membershipFiles(stateDir: string): [file: string, fresh: string] {
  const file = join(stateDir, MEMBERSHIP_FILE);
  return [file, `${file}.new`];
}

function isMembership(value: unknown): value is Membership {
  if (typeof value !== "object" || value === null) return false;
  const { nodeId, role, isExpelled, joinAddresses, managers, settings } = value as Partial<Membership>;
  return (
    typeof nodeId === "string" &&
    NODE_ID.test(nodeId) &&
    (role === "manager" || role === "worker") &&
    typeof isExpelled === "boolean" &&
    Array.isArray(joinAddresses) &&
    joinAddresses.every((one) => typeof one === "string") &&
    Array.isArray(managers) &&
    managers.every((one) => typeof one?.nodeId === "string" && typeof one?.address === "string") &&
    typeof settings === "object" &&
    settings !== null
  );
}

export function newMembership(nodeId: string, role: Membership["role"], settings: NodeSettings): Membership {
  return { nodeId, role, isExpelled: false, joinAddresses: [], managers: [], settings };
}
