/** Decides which backup of the cluster's state is restored, and what the manager keeps of its former host. Pure. */
import type { Backup } from "../../agent/backups/snapshots.js";
import type { Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs, utcText } from "../../api/time.js";
import { lastOfEach, lastOfUnreplaced, makerId, makerText } from "../../model/backups/makers.js";
import { formatBytes } from "../../model/text/format.js";
import type { RequestedAddresses } from "../addresses/choose.js";
import type { HostInterface } from "../addresses/interfaces.js";
import { importedAddresses } from "./import-addresses.js";
import type { Membership } from "./membership.js";

const MAX_CANDIDATES = 5;
/** The variables with which restic's back ends get their credentials. Others, such as RESTIC_PASSWORD, are meant for another repository. */
const STORE_VARIABLE = /^(AWS|AZURE|B2|GOOGLE|OS|ST|RCLONE|RESTIC_REST)_|^(HTTPS?|NO)_PROXY$/i;

/** Returns the store's credentials in an environment, in the form of a target's environment secret. */
export function storeEnvironment(environment: NodeJS.ProcessEnv): Buffer {
  const chosen = Object.entries(environment).filter(([name]) => STORE_VARIABLE.test(name));
  return Buffer.from(chosen.map(([name, value]) => `${name}=${value}\n`).join(""));
}

/**
 * Chooses the newest backup up to a time. Lists show whole seconds, and such a time means the backup that it was shown for.
 * @param backups the oldest first
 * @throws Error with a message of one line when there is none, or when the time is no backup's own and there are several lines of descent
 */
export function backupAt(backups: readonly Snapshot[], atMs: number = Number.POSITIVE_INFINITY): Snapshot {
  const [oldest] = backups;
  if (!oldest) throw new Error("this target has no backup of the cluster's state");
  const isExact = atMs % 1000 !== 0 || backups.some(({ time }) => timestampMs(time) === atMs);
  const shownMs = (one: Snapshot) => (isExact ? timestampMs(one.time) : secondOf(one));
  const earlier = backups.filter((one) => shownMs(one) <= atMs);
  const chosen = earlier.at(-1);
  if (!chosen)
    throw new Error(`--at: no backup is that old; the oldest backup is from ${utcText(timestampMs(oldest.time))}`);
  const named = earlier.filter((one) => shownMs(one) === atMs);
  checkOneLine(named.length > 0 ? lastOfEach(named) : lastOfUnreplaced(earlier), backups);
  return chosen;
}

/** @param ends the last backup of each line of descent @throws Error with a message of one line */
function checkOneLine(ends: readonly Snapshot[], backups: readonly Snapshot[]): void {
  if (ends.length <= 1) return;
  const [newest, ...others] = ends.toReversed() as [Snapshot, ...Snapshot[]];
  const flagOf = (one: Snapshot): string =>
    `--at ${exactTime(one, backups)} (on ${one.nodeName}, by ${makerText(one)})`;
  const otherFlags = others.map(flagOf).join(" or ");
  const isSuccessor = others.every((one) => newest.maker?.predecessors.some(({ id }) => id === makerId(one)));
  throw new Error(
    isSuccessor
      ? `the cluster was restored before, so choose a backup; if the restored cluster has replaced the original, repeat the command with ${flagOf(newest)}; if the restored cluster was only a copy, use ${otherFlags}`
      : `nothing was restored, because the newest backup may be of another cluster or of a copy of yours; to choose the last backup of your cluster, repeat the command with ${flagOf(newest)} or ${otherFlags}`,
  );
}

/** Returns the value of --at that means this backup. A cluster and its copy have the same schedule, so theirs may be of one second. */
function exactTime(backup: Snapshot, backups: readonly Snapshot[]): string {
  const timeMs = timestampMs(backup.time);
  if (!backups.some((one) => one !== backup && secondOf(one) === secondOf(backup))) return utcText(timeMs);
  return new Date(timeMs).toISOString();
}

function secondOf({ time }: Snapshot): number {
  return Math.floor(timestampMs(time) / 1000) * 1000;
}

/**
 * Refuses to take the newest backup for granted when earlier ones are of another cluster: one that was created after a disaster may have used the target.
 * @param backups the oldest first
 * @throws Error with a message of one line
 */
export function checkOneCluster(backups: readonly Backup[]): void {
  checkOneLine(lastOfUnreplaced(backups), backups);
  const candidates = backups.filter((one, at) => !backups[at + 1] || isOfOtherCluster(one, backups[at + 1]!));
  if (candidates.length <= 1) return;
  const texts = candidates
    .slice(-MAX_CANDIDATES)
    .reverse()
    .map((one) => `--at ${exactTime(one, backups)} (${one.nodeName}, ${formatBytes(one.bytes)})`);
  throw new Error(
    `nothing was restored, because the newest backup may be of another cluster than the earlier backups in this target; to choose the last backup of your cluster, repeat the command with ${texts.join(" or ")}`,
  );
}

/** Without the clusters' ids, only a state that has shrunk to a tenth shows it. */
function isOfOtherCluster(earlier: Backup, later: Backup): boolean {
  const one = earlier.labels.cluster;
  const other = later.labels.cluster;
  return one && other ? one !== other : later.bytes * 10 < earlier.bytes;
}

/** Returns the "HOST:PORT" at which the other nodes knew a manager. */
export function formerAddress({ nodeId, managers, settings }: Membership): string {
  return managers.find((one) => one.nodeId === nodeId)?.address ?? settings.advertiseAddress ?? "";
}

/**
 * Returns the membership of a restored manager. It knows no other manager, takes the name and the sockets of its new host, and keeps the addresses that
 * this host has too, so that surviving workers find it.
 * @throws AddressError when the host has several addresses, and none is chosen
 */
export function restoredMembership(
  saved: Membership,
  requested: RequestedAddresses,
  interfaces: readonly HostInterface[],
): Membership {
  const { listenAddress = "", dataPathAddress = "", dataPathPort, clusterLoadBalancer } = saved.settings;
  const former = { listenAddr: listenAddress, advertiseAddr: formerAddress(saved), dataPathAddr: dataPathAddress };
  const chosen = importedAddresses({ ...former, localAddr: "" }, requested, interfaces);
  return {
    nodeId: saved.nodeId,
    role: "manager",
    isExpelled: false,
    joinAddresses: [],
    managers: [{ nodeId: saved.nodeId, address: chosen.advertise }],
    settings: {
      listenAddress: chosen.listen,
      advertiseAddress: chosen.advertise,
      ...(chosen.dataPath && { dataPathAddress: chosen.dataPath }),
      ...(chosen.natAddress && { natAddress: chosen.natAddress }),
      ...(chosen.interfaces && { interfaces: chosen.interfaces }),
      ...(dataPathPort && { dataPathPort }),
      ...(clusterLoadBalancer && { clusterLoadBalancer }),
    },
  };
}
