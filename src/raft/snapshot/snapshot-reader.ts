import type { SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk, DiskFile } from "../disk/disk.js";
import { LogDamagedError, LogLockedError } from "../storage/log-storage.js";
import { ByteReader } from "../wal/entry-codec.js";
import {
  FRAME_HEADER_BYTES,
  isIntactFrame,
  MAX_HEADER_BYTES,
  openFrame,
  openHeader,
  parseFrameHeader,
  parseHeader,
  parseSnapshotName,
  type SealedSnapshotHeader,
  snapshotKey,
} from "./snapshot-format.js";

/** A snapshot file that is open for reading. It must be closed with {@link close}. */
export class SnapshotReader {
  readonly #file: DiskFile;
  readonly #key: Uint8Array;
  readonly #header: SealedSnapshotHeader;

  private constructor(
    file: DiskFile,
    readonly metadata: SnapshotMetadata,
    readonly sizeBytes: number,
    header: SealedSnapshotHeader,
    key: Uint8Array,
  ) {
    this.#file = file;
    this.#header = header;
    this.#key = key;
  }

  get keyId(): string {
    return this.#header.keyId;
  }

  /** Opens a snapshot file and reads its header. @throws LogDamagedError, LogLockedError, DiskError */
  static async open(disk: Disk, name: string, keyRing: Pick<KeyRing, "get">): Promise<SnapshotReader> {
    const file = await disk.open(name);
    try {
      const header = parseHeader(asBuffer(await file.read(0, MAX_HEADER_BYTES)));
      if (typeof header === "string") throw new LogDamagedError(name, 0, header);
      const dataKey = keyRing.get(header.keyId);
      if (!dataKey) {
        throw new LogLockedError(
          `${name} is encrypted with key ${header.keyId}, which is not in the key file`,
          "data-key-unknown",
          header.keyId,
        );
      }
      const key = snapshotKey(dataKey, header.salt);
      const metadata = openHeader(header, key);
      if (!metadata) throw new LogDamagedError(name, 0, `the header cannot be decrypted with key ${header.keyId}`);
      const id = parseSnapshotName(name);
      if (id && (id.index !== metadata.index || id.term !== metadata.term)) {
        throw new LogDamagedError(
          name,
          0,
          `the file's name does not match its content (snapshot ${metadata.index}), so the file was renamed or swapped`,
        );
      }
      return new SnapshotReader(file, metadata, await file.size(), header, key);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Returns all chunks as they were written. @throws LogDamagedError, DiskError */
  async *chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    const { name } = this.#file;
    let offset = this.#header.bytes;
    for (let number = 0; ; number++) {
      const damaged = (reason: string) => new LogDamagedError(name, offset, reason);
      const header = parseFrameHeader(asBuffer(await this.#file.read(offset, FRAME_HEADER_BYTES)));
      if (!header) throw damaged(offset < this.sizeBytes ? "invalid frame length" : "the file is truncated");
      const sealed = asBuffer(await this.#file.read(offset + FRAME_HEADER_BYTES, header.sealedBytes));
      if (sealed.length < header.sealedBytes) throw damaged("the file ends within a frame");
      if (!isIntactFrame(header, sealed)) throw damaged("frame checksum mismatch");
      const content = openFrame(header, sealed, this.#key, number);
      if (!content) throw damaged(`frame ${number} cannot be decrypted with key ${this.keyId}`);
      for (const reader = new ByteReader(content); !reader.isAtEnd;) yield reader.bytes(reader.varint());
      offset += FRAME_HEADER_BYTES + header.sealedBytes;
      if (!header.isLast) continue;
      if (offset !== this.sizeBytes) throw damaged("unexpected data after the last frame");
      return;
    }
  }

  /** Reads the whole file to check it. @throws LogDamagedError, DiskError */
  async verify(): Promise<void> {
    for await (const _ of this.chunks());
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
