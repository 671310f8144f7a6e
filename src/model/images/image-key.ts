/** Compares the images that specifications name with those that engines have. This module is pure. */
import { normalizedText, parseImage, withDefaultTag } from "./image-reference.js";

/**
 * Returns what identifies an image however it was written: an id, a digest, or "docker.io/library/nginx:latest". A tag means nothing beside a digest.
 * Text that is no reference stays as it is.
 */
export function imageKey(text: string): string {
  const image = /^sha256:[a-f0-9]{64}$/.test(text) ? undefined : parseImage(text);
  return image ? (image.digest ?? normalizedText(withDefaultTag(image))) : text;
}
