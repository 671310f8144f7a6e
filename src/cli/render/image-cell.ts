/** Fits the name of an image into a table's cell. */
import { shortReference } from "../../model/images/image-reference.js";

/** Shortens the digest, then leaves it out, and at last cuts the beginning, since images differ in their names and tags: `…/team/shop:1.2`. */
export function imageCell(reference: string, cells: number): string {
  const short = shortReference(reference);
  const text = short.length > cells ? short.replace(/@.*$/, "") : short;
  return text.length > cells ? `…${text.slice(text.length - cells + 1)}` : text;
}

/** Like {@link imageCell}, but never cuts into the image's own name or tag, even if they need more cells. */
export function narrowImage(reference: string, cells: number): string {
  const short = shortReference(reference);
  return short.length > cells ? withShortPath(short.replace(/@.*$/, ""), cells) : short;
}

/** Leaves out the registry and then folder after folder, until an image fits: `…/shop:1.2`. */
export function withShortPath(image: string, cells: number): string {
  const parts = image.split("/");
  const forms = parts.map((_, at) => (at === 0 ? image : `…/${parts.slice(at).join("/")}`));
  return forms.find(({ length }) => length <= cells) ?? forms.at(-1)!;
}
