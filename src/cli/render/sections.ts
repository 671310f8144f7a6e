import { displayWidth, visible } from "./table.js";
import { wrap } from "./wrap.js";

/** A part of an object's description: a named value, a list of values, or named values below a heading. */
export type Section = readonly [name: string, value: string | readonly string[] | readonly Section[]];

/**
 * Renders one object as aligned `Name: value` lines; empty values and lists are left out.
 * @param columns the width of the screen, on which a value that is too long moves below its name
 */
export function renderSections(sections: readonly Section[], indent = 0, columns?: number): string {
  const shown = sections.filter(([, value]) => value.length > 0);
  const width = Math.max(0, ...shown.map(([name, value]) => (typeof value === "string" ? displayWidth(name) : 0)));
  const margin = " ".repeat(indent);
  const cells = (columns || Number.POSITIVE_INFINITY) - indent;
  const below = (name: string, values: readonly string[]) => {
    const lines = values.flatMap((value) => wrap(visible(value), cells - 2));
    return `${margin}${name}:\n${lines.map((line) => `${margin}  ${line}\n`).join("")}`;
  };
  let text = "";
  for (const [name, value] of shown) {
    if (typeof value === "string") {
      const line = `${name}:${" ".repeat(width - displayWidth(name) + 2)}${visible(value)}`;
      text += displayWidth(line) <= cells ? `${margin}${line}\n` : below(name, [value]);
    } else if (isTexts(value)) {
      text += below(name, value);
    } else {
      const inner = renderSections(value, indent + 2, columns);
      if (inner !== "") text += `${margin}${name}:\n${inner}`;
    }
  }
  return text;
}

function isTexts(value: readonly string[] | readonly Section[]): value is readonly string[] {
  return typeof value[0] === "string";
}
