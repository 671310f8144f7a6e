/** Writes segments in the format of etcd's log, for cases that no recorded folder has. */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { RaftMember } from "../../../src/api/generated/docker/swarmkit/v1/raft.js";
import { Entry, HardState } from "../../../src/api/generated/raftpb/raft.js";
import { crc32c } from "../../../src/migrate/docker-state/crc32c.js";
import { RecordType } from "../../../src/migrate/docker-state/log-segment.js";

export interface Written {
  readonly type: RecordType;
  readonly data: Uint8Array;
}

export const entry = (Index: number, Term = 1, Data = Buffer.from("sealed")): Written => ({
  type: RecordType.Entry,
  data: Entry.encode(Entry.fromPartial({ Index, Term, Data })).finish(),
});

export const commit = (index: number): Written => ({
  type: RecordType.HardState,
  data: HardState.encode(HardState.fromPartial({ term: 1, commit: index })).finish(),
});

export const mark = (index: number, term: number): Written => ({
  type: RecordType.SnapshotMark,
  data: new BinaryWriter().tag(1, WireType.Varint).uint64(index).tag(2, WireType.Varint).uint64(term).finish(),
});

export const owner = (nodeId = "self"): Written => ({
  type: RecordType.Metadata,
  data: RaftMember.encode(RaftMember.fromPartial({ raftId: "7", nodeId })).finish(),
});

/** @returns the frames without zeros after them, and the seed of the next segment */
export function segmentOf(records: readonly Written[], seed = 0): { readonly bytes: Buffer; readonly crc: number } {
  let crc = seed;
  const frames = [{ type: RecordType.Seed, data: new Uint8Array(0) }, ...records].flatMap(({ type, data }) => {
    crc = crc32c(data, crc);
    const writer = new BinaryWriter().tag(1, WireType.Varint).uint32(type).tag(2, WireType.Varint).uint32(crc);
    const body = (data.length > 0 ? writer.tag(3, WireType.LengthDelimited).bytes(data) : writer).finish();
    const padding = -body.length & 7;
    const word = Buffer.alloc(8);
    word.writeUInt32LE(body.length);
    word[7] = padding === 0 ? 0 : 0x80 | padding;
    return [word, body, Buffer.alloc(padding)];
  });
  return { bytes: Buffer.concat(frames), crc };
}
