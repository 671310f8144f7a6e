/** The tag that keeps the image of a container of Compose, when no other name stands for exactly that image. */
import type { ProjectContainer } from "../../api/generated/tswarm/v1/compose_projects.js";
import { familiarName, parseImage } from "../images/image-reference.js";
import { isImageId } from "../images/service-images.js";

/** The repository stays, since databases are recognized by it. */
export function takeoverTag({ image, imageId }: ProjectContainer): string {
  const written = isImageId(image) ? undefined : parseImage(image);
  return `${written ? familiarName(written) : "unnamed"}:compose-${imageId.replace("sha256:", "").slice(0, 12)}`;
}

export function isTakeoverTag(image: string): boolean {
  return /:compose-[0-9a-f]{12}$/.test(image);
}
