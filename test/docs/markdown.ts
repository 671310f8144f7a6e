/** Reads the chapters and tables of a page. */
import { join } from "node:path";
import { sourceText } from "../sources.js";

/** Returns the rows of a chapter's tables, without the outer bars. */
export function rows(chapter: string): readonly string[] {
  return chapter.split("\n").flatMap((line) => (line.startsWith("| ") ? [line.slice(2, -2)] : []));
}

/** A page's chapters, by their titles. */
export function chapters(path: string): ReadonlyMap<string, string> {
  const parts = sourceText(path).split(/^(?=## )/m);
  return new Map(parts.map((part) => [part.split("\n")[0]!.replace(/^## /, ""), part]));
}

/** Returns the pages that each row of a chapter of the manual's index links to, from the repository's root. */
export function indexRows(title: string): readonly (readonly string[])[] {
  return rows(chapters("docs/README.md").get(title)!)
    .slice(1)
    .map((row) => [...row.matchAll(/\]\(([^)]+)\)/g)].map(([, target]) => join("docs", target!)));
}

/** Returns the first page of each such row. */
export function listed(title: string): readonly string[] {
  return indexRows(title).map(([page]) => page!);
}

/** Returns the first block of code in a language. */
export function codeBlock(text: string, language: string): string {
  return new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "ms").exec(text)![1]!;
}

/** Returns README's first command, without its comment. */
export function firstCommand(): string {
  return codeBlock(sourceText("README.md"), "sh").split(/ *[#\n]/)[0]!;
}
