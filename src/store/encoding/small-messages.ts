/**
 * Codecs for small messages that every object has. A message that equals that of the previous object is the same JavaScript object, and
 * all empty ones share one value. This saves a hundred megabytes for 100,000 tasks.
 */
import type { Meta } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  Annotations,
  type ContainerStatus,
  PortStatus,
  type TaskStatus,
  type Version,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { TaskReport } from "../../api/generated/tswarm/v1/task_report.js";
import type { MessageReader } from "./message-reader.js";

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export const NO_ITEMS: readonly never[] = Object.freeze([]);
export const NO_ENTRIES: { [key: string]: string } = Object.freeze({});

/** Returns the list with another item. It does not use push, because V8 allocates space for seventeen items when an array grows. */
export function appended<T>(list: readonly T[], item: T): readonly T[] {
  return list.length === 0 ? [item] : list.concat([item]);
}

/** Reads the length and the message, as the other functions here do. */
export function readMeta(reader: MessageReader): Meta {
  const end = reader.endOfMessage();
  const meta: Mutable<Meta> = { version: undefined, createdAt: undefined, updatedAt: undefined };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 10) meta.version = readVersion(reader);
    else if (tag === 18) meta.createdAt = readTimestamp(reader);
    else if (tag === 26) meta.updatedAt = readTimestamp(reader);
    else reader.skip(tag & 7, tag >>> 3);
  }
  return meta;
}

let lastVersion: Version = Object.freeze({ index: 0 });

function readVersion(reader: MessageReader): Version {
  const end = reader.endOfMessage();
  let index = 0;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 8) index = Number(reader.uint64());
    else reader.skip(tag & 7, tag >>> 3);
  }
  if (lastVersion.index !== index) lastVersion = Object.freeze({ index });
  return lastVersion;
}

let lastTimestamp: Timestamp = Object.freeze({ seconds: 0, nanos: 0 });

function readTimestamp(reader: MessageReader): Timestamp {
  const end = reader.endOfMessage();
  let seconds = 0;
  let nanos = 0;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 8) seconds = Number(reader.int64());
    else if (tag === 16) nanos = reader.int32();
    else reader.skip(tag & 7, tag >>> 3);
  }
  if (lastTimestamp.seconds !== seconds || lastTimestamp.nanos !== nanos) {
    lastTimestamp = Object.freeze({ seconds, nanos });
  }
  return lastTimestamp;
}

export function readAnnotations(reader: MessageReader): Annotations {
  const read = Annotations.decode(reader, reader.uint32());
  const isBare = Object.keys(read.labels).length === 0 && read.indices.length === 0;
  return isBare ? { name: read.name, labels: NO_ENTRIES, indices: NO_ITEMS } : read;
}

export function readTaskStatus(reader: MessageReader): TaskStatus {
  const end = reader.endOfMessage();
  const status: Mutable<TaskStatus> = {
    timestamp: undefined,
    state: 0,
    message: "",
    err: "",
    runtimeStatus: undefined,
    portStatus: undefined,
    appliedBy: "",
    appliedAt: undefined,
    report: undefined,
  };
  while (reader.pos < end) {
    const tag = reader.uint32();
    switch (tag) {
      case 10:
        status.timestamp = readTimestamp(reader);
        break;
      case 16:
        status.state = reader.int32();
        break;
      case 26:
        status.message = reader.sharedString();
        break;
      case 34:
        status.err = reader.sharedString();
        break;
      case 42:
        status.runtimeStatus = { $case: "container", value: readContainerStatus(reader) };
        break;
      case 50:
        status.portStatus = reader.sharedMessage(PortStatus);
        break;
      case 58:
        status.appliedBy = reader.sharedString();
        break;
      case 66:
        status.appliedAt = readTimestamp(reader);
        break;
      case 16002:
        status.report = reader.sharedMessage(TaskReport);
        break;
      default:
        reader.skip(tag & 7, tag >>> 3);
    }
  }
  return status;
}

function readContainerStatus(reader: MessageReader): ContainerStatus {
  const end = reader.endOfMessage();
  const status: Mutable<ContainerStatus> = { containerId: "", pid: 0, exitCode: 0 };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 10) status.containerId = reader.string();
    else if (tag === 16) status.pid = reader.int32();
    else if (tag === 24) status.exitCode = reader.int32();
    else reader.skip(tag & 7, tag >>> 3);
  }
  return status;
}
