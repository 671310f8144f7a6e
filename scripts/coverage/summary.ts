/**
 * Prints c8's totals for each folder of `src`.
 *
 * usage: summary.js coverage-summary.json
 */
import { readFileSync } from "node:fs";
import { relative } from "node:path";

const MEASURES = ["lines", "functions", "branches"] as const;
type Counts = Readonly<Record<(typeof MEASURES)[number], { readonly total: number; readonly covered: number }>>;

function row(name: string, cells: readonly string[]): string {
  return name.padEnd(20) + cells.map((cell) => cell.padStart(11)).join("");
}

function shares(files: readonly Counts[]): readonly string[] {
  return MEASURES.map((measure) => {
    const sum = (field: "total" | "covered") => files.reduce((all, file) => all + file[measure][field], 0);
    return sum("total") === 0 ? "-" : `${((100 * sum("covered")) / sum("total")).toFixed(1)}%`;
  });
}

const { total, ...files } = JSON.parse(readFileSync(process.argv[2]!, "utf8")) as Record<string, Counts>;
const folders = Map.groupBy(Object.keys(files).sort(), (path) => relative(".", path).split("/", 2).join("/"));
console.log(row("folder", MEASURES));
for (const [folder, paths] of folders) console.log(row(folder, shares(paths.map((path) => files[path]!))));
console.log(row("all", shares([total!])));
