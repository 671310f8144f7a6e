/** Fits the name of an image into a table's cell. */
import { shortReference } from "../../model/images/image-reference.js";

/** Shortens the digest, then leaves it out, and at last cuts the beginning, since images differ in their names and tags: `…/team/shop:1.2`. */
export function imageCell(reference: string, cells: number): string {
  const short = shortReference(reference);
  const text = short.length > cells ? short.replace(/@.*$/, "") : short;
  return text.length > cells ? `…${text.slice(text.length - cells + 1)}` : text;
}
