import { imageProblem } from "../../model/images/image-reference.js";
import { pushedName } from "../../operations/image/short-names.js";
import { UsageError } from "../failure.js";

/** Reads the name of an image. @returns its full name in the cluster @throws UsageError */
export function parseClusterName(text: string): string {
  const name = pushedName(text);
  if (name !== undefined) return name;
  const problem = text.includes("@") ? "has a digest" : "is not a valid name for an image in the cluster";
  throw new UsageError(`IMAGE: "${text}" ${imageProblem(text) ?? `${problem}; use a name and a tag, such as app:1`}`);
}
