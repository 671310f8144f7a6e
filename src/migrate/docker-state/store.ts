/** Reads the objects of a swarm from the folder of one of its Docker managers. See docs/design/migration.md. */
import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { ConfState, type Entry, EntryType } from "../../api/generated/raftpb/raft.js";
import { ClientError } from "../../operations/failure.js";
import type { MemberId } from "../../raft/core/member-id.js";
import { Roster } from "../../raft/node/roster.js";
import { SnapshotSplitter } from "../../raft/node/snapshot-splitter.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { EntryCodec } from "../../store/encoding/entry-codec.js";
import { SharedMessages } from "../../store/encoding/shared-messages.js";
import { readSnapshotPart } from "../../store/encoding/snapshot-part.js";
import { KINDS, type Kind, type ObjectTypes, type StoredObject } from "../../store/tables.js";
import { damaged } from "./files.js";
import { checkHasLog, checkSwarmFolder } from "./folder.js";
import { readDockerIdentity } from "./identity.js";
import { kekFor, readDockerKeyFile } from "./key-file.js";
import type { Position } from "./log-replay.js";
import { readLog, readNewestSnapshot } from "./raft-files.js";
import { loadUnseal, openLogKeys } from "./sealed.js";

export type Objects = { readonly [K in Kind]: readonly ObjectTypes[K][] };

/** The state after the last entry of the log. The term is the newest one that the manager knew. */
export interface DockerStore extends Position {
  readonly nodeId: string;
  readonly raftId: MemberId;
  /** All managers, with the addresses that they advertise. */
  readonly members: readonly RaftMember[];
  readonly removed: readonly MemberId[];
  readonly objects: Objects;
  /** The bytes of the unlock key, if the folder is locked. */
  readonly kek: Buffer | undefined;
  /** Whether the log ends with an incomplete record, which was left out. */
  readonly isTorn: boolean;
}

/**
 * Reads a folder, and changes nothing in it. All entries count, also those that are not recorded as committed: that record lags behind
 * acknowledged writes.
 * @param unlockKey needed for a swarm with autolock, and otherwise ignored
 * @throws DockerLockedError when the unlock key is missing or wrong; ClientError for any other folder than a manager's complete one
 */
export async function readDockerStore(swarmFolder: string, unlockKey?: string): Promise<DockerStore> {
  checkSwarmFolder(swarmFolder);
  const { subject } = parseCertificatePem(readDockerIdentity(swarmFolder, unlockKey).certificatePem);
  checkHasLog(swarmFolder, subject.organizationalUnit);
  const keyFile = readDockerKeyFile(swarmFolder);
  const kek = kekFor(keyFile, unlockKey);
  const unseal = await loadUnseal();
  const keys = [...openLogKeys(keyFile, kek, unseal).values()];
  const snapshot = readNewestSnapshot(swarmFolder);
  // Entries up to the snapshot may be sealed with a key that is gone, so they are never opened.
  const start = snapshot ?? { index: 0, term: 0 };
  const { path, self, hardState, entries, isTorn } = readLog(swarmFolder, start);
  if (self.nodeId !== subject.commonName) {
    throw damaged(
      swarmFolder,
      `the Raft log belongs to node ${self.nodeId}, but the certificate belongs to node ${subject.commonName}`,
    );
  }
  const open = (file: string, what: string, record: Uint8Array, apply: (plain: Uint8Array) => void) => {
    const plain = unseal(record, keys);
    if (!plain) throw damaged(swarmFolder, `${what} cannot be decrypted with the key in swarm-node.key`);
    try {
      apply(plain);
    } catch (error) {
      throw new ClientError(
        `${file}: cannot read ${what}, which a newer Docker may have written (${(error as Error).message}); check whether a newer release of tswarm supports this version of Docker`,
      );
    }
  };
  const state = new State();
  if (snapshot) open(snapshot.path, "the snapshot", snapshot.data, (plain) => state.restore(plain));
  for (const entry of entries) open(path, `entry ${entry.Index}`, entry.Data, (plain) => state.apply(entry, plain));
  return {
    nodeId: self.nodeId,
    raftId: self.raftId,
    kek,
    isTorn,
    index: start.index + entries.length,
    term: Math.max(start.term, hardState.term, entries.at(-1)?.Term ?? 0),
    members: state.roster.raftMembers(),
    removed: state.roster.removed(),
    objects: state.objects(),
  };
}

/** The state machine of Docker's log. Its messages are those of tswarm's own. */
class State {
  readonly roster = new Roster();
  readonly #shared = new SharedMessages();
  readonly #codec = new EntryCodec(this.#shared);
  readonly #tables = new Map(KINDS.map((kind) => [kind, new Map<string, StoredObject>()]));

  restore(snapshot: Uint8Array): void {
    const splitter = new SnapshotSplitter();
    for (const piece of splitter.push(snapshot)) {
      if (piece.kind === "membership") {
        const voters = piece.membership.members.map(({ raftId }) => raftId);
        this.roster.restore(piece.membership, ConfState.fromPartial({ voters }));
        continue;
      }
      for (const { kind, object } of readSnapshotPart(piece.bytes, this.#shared)) {
        this.#tables.get(kind)!.set(object.id, object);
      }
    }
    splitter.end();
  }

  apply(entry: Entry, plain: Uint8Array): void {
    if (entry.Type !== EntryType.EntryNormal) {
      this.roster.apply({ ...entry, Data: Buffer.from(plain) });
      return;
    }
    const changes = this.#codec.decode(plain, (reason) => {
      throw new RangeError(reason);
    });
    for (const { kind, action, object } of changes) {
      if (action === "remove") this.#tables.get(kind)!.delete(object.id);
      else this.#tables.get(kind)!.set(object.id, object);
    }
  }

  objects(): Objects {
    return Object.fromEntries([...this.#tables].map(([kind, table]) => [kind, [...table.values()]])) as never;
  }
}
