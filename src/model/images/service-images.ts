/**
 * The images of a service, and what the manager has recorded about them. A digest is written into the stored specification, so that rollbacks and nodes
 * of every release follow it; a label tells how to show clients the tag that they wrote. An image that no registry has keeps its tag, and another label
 * lists the ids under which the nodes had it. The module is pure.
 */
import type { ContainerSpec, ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { withoutSocketMark } from "../docker/docker-socket.js";
import { containerLabel, internalLabel, type Label } from "../labels/label.js";
import { IMAGE_VOLUME_DRIVER, PULL_LABEL } from "../labels/spec-labels.js";
import { containerOf } from "../workload.js";

/** A label of the stored service: a JSON object that maps each tag as it was written to the reference with its digest. */
export const RESOLVED_IMAGES_LABEL = "tswarm.resolved-images";
/** A label of the stored container, so that a change replaces the tasks: a JSON object that maps tags to image ids, separated by commas. */
export const IMAGE_IDS_LABEL = "com.tswarm.image-ids";

export const IMAGE_LABELS: readonly Label[] = [
  containerLabel(
    PULL_LABEL,
    "when a node pulls the image; by default only if the node does not have it",
    "always, missing or never",
  ),
  internalLabel(RESOLVED_IMAGES_LABEL, "service"),
  internalLabel(IMAGE_IDS_LABEL, "container"),
];

/** What a tag stood for when it was resolved. */
export interface ImageRecord {
  /** The reference with its digest; the tag itself when no registry has the image. */
  readonly image: string;
  /** The sorted ids that the nodes had under the tag; empty for an image with a digest. */
  readonly ids: readonly string[];
}

/** Records by the tag as the client wrote it. */
export type ImageRecords = ReadonlyMap<string, ImageRecord>;

type Labels = Readonly<Record<string, string>>;

const IMAGE_ID = /^sha256:[a-f0-9]{64}$/;

export function isImageId(text: string): boolean {
  return IMAGE_ID.test(text);
}

/** Returns the container's own image, and those that it mounts, each once. */
export function namedImages({ image, mounts }: ContainerSpec): readonly string[] {
  return [...new Set([image, ...mounts.filter(isImageMount).map(({ source }) => source)])];
}

/**
 * Returns all that tasks of a stored specification may run or mount: references with their recorded digests, and the ids of local images. A
 * specification that a client has read lacks the records; that of a task has them.
 */
export function taskImages(task: TaskSpec | undefined): readonly string[] {
  const container = containerOf(task);
  return container ? namedImages(container).flatMap((image) => [image, ...recordedIds(container, image)]) : [];
}

/** Returns the ids that are recorded for a local image. */
export function recordedIds({ labels }: ContainerSpec, image: string): readonly string[] {
  return readMap(labels[IMAGE_IDS_LABEL]).get(image)?.split(",").filter(isImageId) ?? [];
}

/** Replaces the images of a container. */
export function mapImages(container: ContainerSpec, replace: (image: string) => string): ContainerSpec {
  const mounts = container.mounts.map((mount) =>
    isImageMount(mount) ? { ...mount, source: replace(mount.source) } : mount,
  );
  return { ...container, image: replace(container.image), mounts };
}

/** Returns the records of a stored specification. */
export function recordsOf(spec: ServiceSpec | undefined): ImageRecords {
  const records = new Map<string, ImageRecord>();
  const container = containerOf(spec?.task);
  if (!container) return records;
  const resolved = [...readMap(spec?.annotations?.labels[RESOLVED_IMAGES_LABEL])];
  // Docker's leader keeps the labels when the image changes, as earlier releases did, so only what they say about the present images counts.
  for (const image of namedImages(container)) {
    const [written] = resolved.find(([, pinned]) => pinned === image) ?? [];
    const ids = recordedIds(container, image);
    if (written !== undefined) records.set(written, { image, ids: [] });
    else if (ids.length > 0) records.set(image, { image, ids });
  }
  return records;
}

/** Returns a stored specification as its client wrote it; the same object if the manager has added nothing. */
export function asWritten(stored: ServiceSpec): ServiceSpec {
  const spec = withoutSocketMark(stored);
  const container = containerOf(spec.task);
  if (!container) return spec;
  if (spec.annotations?.labels[RESOLVED_IMAGES_LABEL] === undefined && container.labels[IMAGE_IDS_LABEL] === undefined)
    return spec;
  const written = new Map([...recordsOf(spec)].map(([tag, { image }]) => [image, tag]));
  return rewritten(
    spec,
    mapImages(container, (image) => written.get(image) ?? image),
    [],
    [],
  );
}

/** Returns the specification to store. @param written a specification without records */
export function withRecords(written: ServiceSpec, records: ImageRecords | undefined): ServiceSpec {
  const container = containerOf(written.task);
  if (!container || !records) return written;
  const used = namedImages(container).flatMap((tag) => (records.has(tag) ? [{ tag, ...records.get(tag)! }] : []));
  if (used.length === 0) return written;
  return rewritten(
    written,
    mapImages(container, (tag) => records.get(tag)?.image ?? tag),
    used.filter(({ tag, image }) => image !== tag).map(({ tag, image }) => [tag, image]),
    used.filter(({ ids }) => ids.length > 0).map(({ tag, ids }) => [tag, ids.join()]),
  );
}

type Entries = readonly (readonly [string, string])[];

function rewritten(spec: ServiceSpec, container: ContainerSpec, resolved: Entries, ids: Entries): ServiceSpec {
  const { annotations } = spec;
  const value = { ...container, labels: withMap(container.labels, IMAGE_IDS_LABEL, ids) };
  return {
    ...spec,
    annotations: annotations && {
      ...annotations,
      labels: withMap(annotations.labels, RESOLVED_IMAGES_LABEL, resolved),
    },
    task: { ...spec.task!, runtime: { $case: "container", value } },
  };
}

function withMap(labels: Labels, label: string, entries: Entries): Labels {
  const { [label]: _, ...others } = labels;
  return entries.length === 0 ? others : { ...others, [label]: JSON.stringify(Object.fromEntries(entries)) };
}

/** Reads a JSON object of strings. Anything else has no entries. */
function readMap(text: string | undefined): ReadonlyMap<string, string> {
  if (text === undefined) return new Map();
  const entries = attempt(() => Object.entries(JSON.parse(text) as object)) ?? [];
  return new Map(entries.filter((entry): entry is [string, string] => typeof entry[1] === "string"));
}

export function isImageMount({ volumeOptions }: Mount): boolean {
  return volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER;
}

/** Describes a record for people, with twelve digits of its digest or its ids; empty for none. */
export function recordText(record: ImageRecord | undefined): string {
  const short = (digest: string) => digest.replace(/(?<=:.{12}).+$/, "");
  if (!record) return "";
  if (record.ids.length > 0) return `id ${record.ids.map((id) => short(id).replace("sha256:", "")).join(", ")}`;
  return `digest ${short(record.image.replace(/^.*@/, ""))}`;
}

/** Adds the records that a service has for the tags of a specification, without a look-up. */
export function withKnownImages(spec: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  return withRecords(asWritten(spec), recordsOf(stored));
}
