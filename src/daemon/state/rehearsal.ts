/**
 * Makes an unpacked manager the first one of a rehearsal. The log and the certificates are written anew before the state folder gets them, so no daemon
 * ever starts with production's identity or with the addresses of its nodes.
 */
import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { EntryType } from "../../api/generated/raftpb/raft.js";
import { systemClock } from "../../async/clock.js";
import { rehearsalObjects } from "../../manager/features/cluster/rehearsal/copy.js";
import { isLogLocked, logFolder, openLogKeys } from "../../manager/member/log-keys.js";
import { firstCertificate } from "../../manager/new-cluster.js";
import { writeManagerLog } from "../../migrate/docker-state/manager-log.js";
import type { Objects } from "../../migrate/docker-state/store.js";
import { ALLOW_LABEL } from "../../model/rehearsal.js";
import { FolderDisk } from "../../raft/disk/folder-disk.js";
import { systemRaftClock } from "../../raft/node/clock.js";
import { newMemberId } from "../../raft/node/roster.js";
import { restoreStoredSnapshot } from "../../raft/node/stored-snapshot.js";
import { openLogStorage } from "../../raft/storage/disk-log-storage.js";
import { LogLockedError } from "../../security/at-rest/unlock-key.js";
import { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import { systemRandom } from "../../store/object-id.js";
import { ReplicatedStore } from "../../store/replicated-store.js";
import type { Store } from "../../store/store.js";
import { KINDS } from "../../store/tables.js";
import { type Membership, writeMembership } from "./membership.js";
import { readKey } from "./staging.js";
import { CERTIFICATES_FOLDER, LOG_FOLDER, MANAGER_FOLDER } from "./state-directory.js";

/** The store as of the last entry of a log. */
interface ReadLog {
  readonly store: Store;
  readonly index: number;
  readonly term: number;
}

/**
 * @param membership that of the restored manager on this host
 * @returns the paragraphs that tell the user of the rehearsal
 * @throws Error with a message of one line
 */
export async function makeRehearsal(
  folder: string,
  membership: Membership,
  unlockKeyFile: string | undefined,
): Promise<readonly string[]> {
  const managerDir = join(folder, MANAGER_FOLDER);
  const kek = (await isLogLocked(managerDir)) ? readUnlockKey(unlockKeyFile) : undefined;
  const { store, index, term } = await readLog(managerDir, kek).catch(explain);
  const nowMs = Date.now();
  const objects = store.view((read) => ({
    ...(Object.fromEntries(KINDS.map((kind) => [kind, read.all(kind)])) as Objects),
    ...rehearsalObjects(read, membership.nodeId, systemRandom, nowMs),
  }));
  const [cluster] = objects.cluster;
  const [{ id: nodeId }] = objects.node;
  const ofManager = join(managerDir, CERTIFICATES_FOLDER);
  const ofAgent = join(folder, CERTIFICATES_FOLDER);
  for (const path of [join(managerDir, LOG_FOLDER), ofManager, ofAgent])
    await rm(path, { recursive: true, force: true });

  const address = membership.settings.advertiseAddress!;
  const raftId = newMemberId({ bytes: randomBytes, next: Math.random }, () => false);
  await writeManagerLog(managerDir, { nodeId, raftId, removed: [], objects, index, term, kek }, address);
  const managerCertificates = CertificateStore.at(ofManager);
  await managerCertificates.reseal(kek);
  await managerCertificates.save(firstCertificate(cluster, nodeId, NodeRole.MANAGER, nowMs));
  await CertificateStore.at(ofAgent).save(firstCertificate(cluster, nodeId, NodeRole.WORKER, nowMs));
  writeMembership(folder, { ...membership, nodeId, managers: [{ nodeId, address }] });
  const fitted = store.view((read) => objects.service.filter((one) => one !== read.get("service", one.id)));
  const names = fitted
    .map(({ spec }) => spec?.annotations?.name)
    .sort()
    .join(", ");
  return [
    `This is a rehearsal: a cluster of its own at ${address}, without the nodes, client certificates and join tokens of production. It only reads the backup targets, runs no schedules, sends no notifications and orders no certificates.`,
    "Its tasks cannot connect to anything outside the cluster, and tasks for which that cannot be enforced do not start. The services have production's secrets. To lift the restriction for a service, give the service this label:",
    `    ${ALLOW_LABEL}=${cluster.id}`,
    ...(names ? [`To fit on this host, these services run without some of their placement rules: ${names}.`] : []),
  ];
}

function readUnlockKey(path: string | undefined): Buffer {
  if (path !== undefined) return readKey("--unlock-key-file", "unlock key", path);
  throw new Error("the backup is locked (autolock), and a rehearsal needs its unlock key; add --unlock-key-file");
}

function explain(error: unknown): never {
  if (!(error instanceof LogLockedError) || error.reason !== "unlock-key-wrong") throw error;
  throw new Error("--unlock-key-file: this is not the unlock key that was valid at the time of the backup");
}

async function readLog(managerDir: string, kek: Uint8Array | undefined): Promise<ReadLog> {
  const keyRing = await openLogKeys(managerDir, kek);
  const storage = openLogStorage({ disk: new FolderDisk(logFolder(managerDir)), keyRing });
  const { store, machine } = new ReplicatedStore({ clock: systemClock, random: systemRandom, log: () => {} });
  try {
    const { snapshot, entries } = await storage.load();
    if (snapshot.index > 0) {
      const restore = (parts: AsyncIterable<Uint8Array>) => machine.restore(parts, snapshot.index);
      await restoreStoredSnapshot(
        storage.readSnapshot(snapshot.index),
        restore,
        systemRaftClock,
        Number.POSITIVE_INFINITY,
      );
    }
    const later = entries
      .filter(({ Index, Type }) => Index > snapshot.index && Type === EntryType.EntryNormal)
      .map(({ Index: index, Term: term, Data: data }) => ({ index, term, data, local: undefined }));
    machine.apply(later);
    const { index, term } = later.at(-1) ?? snapshot;
    return { store, index, term };
  } finally {
    await storage.close();
  }
}
