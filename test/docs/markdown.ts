/** Reads the chapters and tables of a page. */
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

/** Returns the pages that a section of README's index lists, in their order. */
export function listed(title: string): readonly string[] {
  const sections = chapters("README.md").get("Manual")!.split(/^### /m);
  const section = sections.find((text) => text.startsWith(`${title}\n`)) ?? "";
  return rows(section).flatMap((row) => /^\[[^\]]+\]\(([^)]+)\)/.exec(row)?.[1] ?? []);
}

/** Returns the first block of code in a language. */
export function codeBlock(text: string, language: string): string {
  return new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "ms").exec(text)![1]!;
}
