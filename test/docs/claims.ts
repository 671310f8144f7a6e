/** Reads pages whose statements have to be tested: a file beside this one lists the tests of each entry. */
import { projectFiles, sourceText } from "../sources.js";

/** Returns a pattern for each test title in the sources. Interpolated parts match any text. */
export function testTitles(): readonly RegExp[] {
  const call = /\(\s*(["'`])((?:\\.|(?!\1)[^\\])+)\1\s*,\s*(?:async\b|\(|[a-z]+ =>|\{|macro|[A-Z]+,)/g;
  // Matches the names in table-driven tests.
  const row = /\bname: (["'`])((?:\\.|(?!\1)[^\\])+)\1/g;
  return (
    projectFiles("test")
      .filter((path) => path.endsWith(".test.ts"))
      .map((path) => sourceText(path))
      .flatMap((text) => [...text.matchAll(call), ...(/\btest\(name,/.test(text) ? text.matchAll(row) : [])])
      .map(([, , title]) => {
        const parts = title!.replaceAll(/\\(["'`\\])/g, "$1").split(/\$\{[^}]*\}/);
        return new RegExp(`^${parts.map((part) => part.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join(".+")}$`);
      })
      // A title that is entirely interpolated would match anything.
      .filter((pattern) => pattern.source.length > 12)
  );
}

/** Returns a page's statements with the titles of their tests, read from the file of the same name in this folder. */
export function claims(page: string): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  for (const line of sourceText(`test/docs/${page}.md`).split("\n")) {
    if (line.startsWith("- ")) found.set(line.slice(2), []);
    else if (line.startsWith("  - ")) [...found.values()].at(-1)!.push(line.slice(4));
  }
  return found;
}

/** @returns the test titles that the claims cite but no test has */
export function unknownTests(page: string): readonly string[] {
  const titles = testTitles();
  const named = new Set([...claims(page).values()].flat());
  return [...named].filter((title) => !titles.some((pattern) => pattern.test(title)));
}

/** @returns the claims that no longer appear verbatim on the page */
export function staleClaims(page: string): readonly string[] {
  const said = new Set(
    [...chapters(`docs/${page}.md`).values()].flatMap((chapter) => [...entries(chapter), ...rows(chapter)]),
  );
  return [...claims(page).keys()].filter((claim) => !said.has(claim));
}

/** Returns the rows of a chapter's tables, without the outer bars. */
export function rows(chapter: string): readonly string[] {
  return chapter.split("\n").flatMap((line) => (line.startsWith("| ") ? [line.slice(2, -2)] : []));
}

/** A page's chapters, by their titles. */
export function chapters(path: string): ReadonlyMap<string, string> {
  const parts = sourceText(path).split(/^(?=## )/m);
  return new Map(parts.map((part) => [part.split("\n")[0]!.replace(/^## /, ""), part]));
}

/** A chapter's entries, each as one line. */
export function entries(chapter: string): readonly string[] {
  const list: string[] = [];
  for (const line of chapter.split("\n")) {
    if (line.startsWith("- ")) list.push(line.slice(2));
    else if (line.startsWith("  ") && list.length > 0) list.push(`${list.pop()} ${line.trim()}`);
  }
  return list;
}
