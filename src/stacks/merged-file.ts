/** Merges several Compose files into one that can be deployed as it is. */
import { stringify } from "yaml";
import type { Field } from "./compose/field.js";
import { readStackFiles, type StackRequest } from "./compose/request.js";
import { ComposeWarnings } from "./compose/warnings.js";

type Value = string | number | boolean | null | readonly Value[] | { readonly [key: string]: Value };

/** Returns the content of the one file. Variables are filled in, and relative paths stay as they are. @throws StackFileError */
export function mergedFile(request: StackRequest): object {
  const { root } = readStackFiles(request, new ComposeWarnings());
  return { ...(request.name === undefined ? {} : { name: request.name }), ...(contentOf(root) as object) };
}

/**
 * Writes the content as YAML, in which a dollar stands for itself when it is doubled. Readers of YAML 1.1 would take a port such as 22:22 for a number,
 * so what means something else to them is in quotes.
 */
export function fileText(content: object): string {
  return stringify(content, { lineWidth: 0, compat: "yaml-1.1" });
}

function contentOf(field: Field): Value {
  if (field.isMapping) return Object.fromEntries(field.entries().map(([key, value]) => [key, contentOf(value)]));
  if (field.isList) return field.list().map(contentOf);
  const text = field.optionalText();
  if (text === undefined) return null;
  const isPlain = field.node.kind === "scalar" && field.node.isPlain;
  if (isPlain && /^(?:true|false)$/.test(text)) return text === "true";
  // Numbers that would be written in another way, such as 0440 and 1.10, stay texts.
  if (isPlain && String(Number(text)) === text) return Number(text);
  return text.replaceAll("$", "$$$$");
}
