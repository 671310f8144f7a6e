/** Puts the records of Docker's log together to the entries that follow a snapshot, and checks that none is missing. Pure. */
import { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { Entry, HardState } from "../../api/generated/raftpb/raft.js";
import { readFields } from "./fields.js";
import { type LogRecord, RecordType, SegmentError } from "./log-segment.js";

/** A place in the log; both are 0 before the first entry. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

export interface ReplayedLog {
  /** The manager that wrote the log. Its address is the one that it listened on, which is 0.0.0.0 as a rule. */
  readonly self: RaftMember;
  readonly hardState: HardState;
  /** The entries after the snapshot, consecutive and still sealed. */
  readonly entries: readonly Entry[];
}

export class LogReplay {
  readonly #snapshot: Position;
  readonly #entries: Entry[] = [];
  readonly #marks: Position[] = [];
  #metadata: Buffer | undefined;
  #hardState = HardState.fromPartial({});

  constructor(snapshot: Position) {
    this.#snapshot = snapshot;
  }

  /** @throws SegmentError */
  add({ type, offset, data }: LogRecord): void {
    try {
      if (type === RecordType.Entry) this.#addEntry(Entry.decode(data));
      else if (type === RecordType.HardState) this.#hardState = HardState.decode(data);
      else if (type === RecordType.SnapshotMark) this.#marks.push(markOf(data));
      else this.#addMetadata(data);
    } catch (error) {
      // The checksum does not cover the type of a record.
      throw error instanceof SegmentError ? error : new SegmentError(`the record at offset ${offset} is not valid`);
    }
  }

  /** @throws SegmentError */
  finish(): ReplayedLog {
    const { index, term } = this.#snapshot;
    if (!this.#metadata) throw new SegmentError("it does not name its manager");
    if (!this.#marks.some((mark) => mark.index === index && mark.term === term)) {
      throw new SegmentError(`the Raft log ends too early, before entry ${index} of the newest snapshot`);
    }
    // A snapshot from the leader has replaced what a follower had of earlier terms.
    const entries = (this.#entries[0]?.Term ?? term) < term ? [] : this.#entries;
    const lost = this.#marks.find((mark) => mark.index > index && entries[mark.index - index - 1]?.Term !== mark.term);
    if (lost) throw new SegmentError(`a snapshot file that the Raft log needs is missing (Raft index ${lost.index})`);
    const last = index + entries.length;
    const { commit } = this.#hardState;
    if (commit > last)
      throw new SegmentError(
        `the end of the Raft log is missing (entry ${commit} is committed, but the log ends at entry ${last})`,
      );
    return { self: RaftMember.decode(this.#metadata), hardState: this.#hardState, entries };
  }

  #addEntry(entry: Entry): void {
    // Even an empty entry is sealed.
    if (entry.Data.length === 0) throw new TypeError("not an entry");
    const place = entry.Index - this.#snapshot.index - 1;
    if (place > this.#entries.length) {
      const first = this.#snapshot.index + this.#entries.length + 1;
      throw new SegmentError(
        `part of the Raft log is lost, as entries ${first} to ${entry.Index - 1}, or the snapshot with them, are missing`,
      );
    }
    // A repeated index replaces that entry and all after it.
    this.#entries.length = Math.max(0, place);
    if (place >= 0) this.#entries.push(entry);
  }

  #addMetadata(data: Uint8Array): void {
    RaftMember.decode(data);
    this.#metadata ??= Buffer.from(data);
    if (!this.#metadata.equals(data))
      throw new SegmentError("the Raft log mixes the records of two different managers");
  }
}

/** Reads a mark: {1: index, 2: term, 3: the voters}. */
function markOf(data: Uint8Array): Position {
  const fields = readFields(data);
  if (!fields || fields.numbers.has(3)) throw new TypeError("not a mark");
  return { index: fields.numbers.get(1) ?? 0, term: fields.numbers.get(2) ?? 0 };
}
