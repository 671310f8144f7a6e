/** Decides what keeps each image on its node, and which images may be removed. This module is pure. */
import { type NamedImage, NodeImage_State as State } from "../../api/generated/tswarm/v1/images.js";
import { imageKey } from "../../model/images/image-key.js";
import { familiarText, parseImage } from "../../model/images/image-reference.js";
import type { EngineImage, ImageUse } from "./engine-images.js";
import type { PulledImage } from "./pulled-images.js";

export interface ImageFacts {
  readonly images: readonly EngineImage[];
  /** The images of containers, and of the node's tasks. */
  readonly uses: readonly ImageUse[];
  readonly pulled: ReadonlyMap<string, PulledImage>;
  /** What the services name; undefined when the managers have not said so. */
  readonly named: readonly NamedImage[] | undefined;
}

export interface AssessedImage extends EngineImage {
  readonly keys: readonly string[];
  /** The names, where the digest that was pulled has the tag that it was pulled for. */
  readonly shownNames: readonly string[];
  readonly state: State;
  readonly services: readonly string[];
  /** When a task last used it; undefined for an image that tswarm has not pulled. */
  readonly usedMs: number | undefined;
}

/** Returns all keys by which a specification or a container may mean an image. */
export function keysOf({ id, names }: Pick<EngineImage, "id" | "names">): readonly string[] {
  return [id, ...names.map(imageKey)];
}

/**
 * Returns the keys of each image by its id. A pull by digest sets no tag, and the node falls back on the image that it last used for a tag that it lacks.
 * So that image has the tag's key too.
 */
export function keysById({
  images,
  pulled,
}: Pick<ImageFacts, "images" | "pulled">): ReadonlyMap<string, readonly string[]> {
  const keys = new Map(images.map((image) => [image.id, keysOf(image)]));
  const taken = new Set([...keys.values()].flat());
  for (const [id, { reference }] of [...pulled].sort(([, a], [, b]) => b.usedMs - a.usedMs)) {
    const [tagged = "", digest] = reference.split("@");
    if (digest === undefined || !parseImage(tagged)?.tag || !keys.has(id) || taken.has(imageKey(tagged))) continue;
    taken.add(imageKey(tagged));
    keys.set(id, [...keys.get(id)!, imageKey(tagged)]);
  }
  return keys;
}

/** Assesses the images, leaving out the intermediate ones of builds. */
export function assessImages({ images, uses, pulled, named }: ImageFacts): readonly AssessedImage[] {
  const parents = new Set(images.map(({ parentId }) => parentId));
  const inUse = new Set(uses.filter(({ hasEnded }) => !hasEnded).map(({ image }) => imageKey(image)));
  const stopped = new Set(uses.filter(({ hasEnded }) => hasEnded).map(({ image }) => imageKey(image)));
  const allKeys = keysById({ images, pulled });
  const namedByKey = new Map(named?.map((one) => [one.key, one]));
  return images
    .filter(({ id, names }) => names.length > 0 || !parents.has(id))
    .map((image) => {
      const keys = allKeys.get(image.id)!;
      const current = keys.flatMap((key) => namedByKey.get(key)?.current ?? []);
      const previous = keys.flatMap((key) => namedByKey.get(key)?.previous ?? []);
      const record = pulled.get(image.id);
      const isOwn = record && image.names.every((name) => record.names.includes(name)) && !parents.has(image.id);
      const rules: readonly (readonly [boolean, State])[] = [
        [keys.some((key) => inUse.has(key)), State.IN_USE],
        [current.length > 0, State.CURRENT],
        [previous.length > 0, State.PREVIOUS],
        [keys.some((key) => stopped.has(key)), State.STOPPED],
        [!isOwn, State.UNMANAGED],
        [named === undefined, State.UNKNOWN],
      ];
      const state = rules.find(([applies]) => applies)?.[1] ?? State.UNUSED;
      const services = [...new Set([...current, ...previous])].sort();
      return { ...image, keys, shownNames: shownNames(image, record), state, services, usedMs: record?.usedMs };
    });
}

function shownNames({ names }: EngineImage, record: PulledImage | undefined): readonly string[] {
  const pulled = parseImage(record?.reference ?? "");
  if (!pulled) return names;
  const withoutTag = familiarText({ ...pulled, tag: undefined });
  return names.map((name) => (name === withoutTag ? familiarText(pulled) : name));
}

/** Returns the images that may be removed, the least recently used first. */
export function removableImages(images: readonly AssessedImage[]): readonly AssessedImage[] {
  return images.filter(({ state }) => state === State.UNUSED).sort((a, b) => a.usedMs! - b.usedMs!);
}
