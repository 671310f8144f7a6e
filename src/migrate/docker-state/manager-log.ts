/** Writes a store as the Raft log of a tswarm manager that is the only member. */
import { ConfState } from "../../api/generated/raftpb/raft.js";
import { unlockKeyOf } from "../../manager/autolock/cluster-key.js";
import { logFolder, openLogKeys } from "../../manager/member/log-keys.js";
import { FolderDisk } from "../../raft/disk/folder-disk.js";
import { encodeIdentity } from "../../raft/node/boot.js";
import { encodeMembership } from "../../raft/node/stored-snapshot.js";
import { openLogStorage } from "../../raft/storage/disk-log-storage.js";
import { SharedMessages } from "../../store/encoding/shared-messages.js";
import { writeSnapshot } from "../../store/encoding/snapshot-part.js";
import { KINDS } from "../../store/tables.js";
import type { DockerStore } from "./store.js";

/**
 * The log is one snapshot at Docker's index: versions of objects are indexes, and must go on growing. Its keys are locked as Docker's were.
 * @param managerDir the manager's state folder
 * @param address the "HOST:PORT" that the manager advertises
 */
export async function writeManagerLog(
  managerDir: string,
  store: Omit<DockerStore, "members" | "isTorn">,
  address: string,
): Promise<void> {
  const { nodeId, raftId, removed, objects, index, term, kek } = store;
  const members = [{ raftId, nodeId, addr: address, status: undefined }];
  const keyRing = await openLogKeys(managerDir, undefined);
  if (kek) await keyRing.setKek(kek, unlockKeyOf(objects.cluster[0])?.lamportTime ?? 0);
  const storage = openLogStorage({ disk: new FolderDisk(logFolder(managerDir)), keyRing });
  try {
    await storage.load();
    await storage.setIdentity(encodeIdentity({ id: raftId, members, removed }));
    const metadata = { index, term, confState: ConfState.fromPartial({ voters: [raftId] }) };
    const snapshot = await storage.createSnapshot(metadata);
    try {
      await snapshot.write(encodeMembership({ members, removed }));
      const captured = KINDS.map((kind) => [kind, objects[kind]] as const);
      for (const part of writeSnapshot(captured, new SharedMessages())) await snapshot.write(part);
    } catch (error) {
      await snapshot.abort();
      throw error;
    }
    await snapshot.commit();
    await storage.installSnapshot(metadata, { term, vote: raftId, commit: index });
  } finally {
    await storage.close();
  }
}
