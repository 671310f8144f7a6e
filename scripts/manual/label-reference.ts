/** Writes the registry of labels as the tables of docs/labels.md, and as the table that clients have. */
import type { Label } from "../../src/model/labels/label.js";

export const LABEL_NAMES_FILE = "src/model/labels/label-names.ts";
const WIDTH = 120;

/** Returns a table for each of the usual places of the labels that users set. */
export function labelBlocks(labels: readonly Label[]): ReadonlyMap<string, string> {
  const usable = labels.filter(({ isInternal }) => !isInternal);
  const blocks = new Map<string, string>();
  for (const place of new Set(usable.map(({ places }) => places[0]))) {
    const rows = usable.filter(({ places }) => places[0] === place).map(row);
    blocks.set(
      `labels of a ${place}`,
      ["| label | meaning | values | also on |", "|---|---|---|---|", ...rows].join("\n"),
    );
  }
  const list = (some: readonly Label[]): string =>
    some.map(({ name }) => `- \`${name.replace(/\.$/, ".*")}\``).join("\n");
  blocks.set("labels that restrict access", list(labels.filter(({ restrictsAccess }) => restrictsAccess)));
  return blocks.set("internal labels", list(labels.filter(({ isInternal }) => isInternal)));
}

function row({ name, description = "", form = "", places }: Label): string {
  const cells = [description, form, places.slice(1).join(", ")].map((text) => text.replace(/[|<*]/g, "\\$&"));
  return `| \`${name}\` | ${cells.join(" | ")} |`;
}

/** Returns the source of {@link LABEL_NAMES_FILE}. Labels that differ only in their names share an entry. */
export function labelNamesSource(labels: readonly Label[]): string {
  const groups = new Map<string, string[]>();
  for (const label of labels) groups.set(traitsOf(label), [...(groups.get(traitsOf(label)) ?? []), label.name]);
  const entries = [...groups].map(([traits, names]) =>
    wrapped([`  ...named({ ${traits} },`, ...`\`${names.join(" ")}\`),`.split(" ")]),
  );
  // At the start of a line, the tools that follow this file's imports would take it for one of them.
  const imports = 'import type { Label } from "./label.js";';
  return `// Generated from the registry of labels by "npm run docs". Do not edit.
${imports}

const named = (rest: Omit<Label, "name">, names: string): Label[] =>
  names.split(/\\s+/).map((name) => ({ name, ...rest }));

// biome-ignore format: generated
export const LABEL_NAMES: readonly Label[] = [
${entries.join("\n")}
];
`;
}

function traitsOf({ places, isInternal, restrictsAccess, reserves }: Label): string {
  return [
    `places: [${places.map((place) => `"${place}"`).join(", ")}]`,
    ...(isInternal ? ["isInternal: true"] : []),
    ...(restrictsAccess ? ["restrictsAccess: true"] : []),
    ...(reserves ? [`reserves: ${reserves}`] : []),
  ].join(", ");
}

function wrapped(words: readonly string[]): string {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(word);
    else if (last.length + word.length < WIDTH) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(`    ${word}`);
  }
  return lines.join("\n");
}
