/** Checks that the source paths in the design documents exist, and that the relative links of all Markdown files resolve. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { PROJECT, projectFiles, sourceText } from "../sources.js";

const PAGES = projectFiles().filter((path) => path.endsWith(".md"));
const DESIGN_PAGES = PAGES.filter((path) => path.startsWith("docs/design/"));

/** Returns the first capture group of each match in a page, ignoring fenced code blocks. */
function captures(page: string, pattern: RegExp): readonly string[] {
  const prose = sourceText(page).replaceAll(/^```[\s\S]*?^```$/gm, "");
  return [...prose.matchAll(pattern)].map(([, text]) => text!);
}

/** Returns the paths that a page names in backticks, except for build output. They start at the repository's root. */
function sourcePaths(page: string): readonly string[] {
  return captures(page, /`([a-z][\w-]*\/[\w./-]*)`/g).filter((path) => !path.startsWith("build/"));
}

/** Returns the link targets of a page that have no URL scheme. */
function relativeLinks(page: string): readonly string[] {
  return captures(page, /\]\(([^)\s]+)\)/g).filter((target) => !/^[a-z]+:/.test(target));
}

/** Returns the anchors that GitHub generates for a page's headings. Repeated headings get the suffixes -1, -2 and so on. */
function anchors(page: string): ReadonlySet<string> {
  const found = new Set<string>();
  for (const heading of captures(page, /^#+ (.+)$/gm)) {
    const words = heading.toLowerCase().replaceAll(/[^\p{L}\p{N} _-]/gu, "");
    const slug = words.replaceAll(" ", "-");
    let anchor = slug;
    for (let repeat = 1; found.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
    found.add(anchor);
  }
  return found;
}

/** Returns whether the file that a link points to exists, and has the heading that the link names. */
function resolves(page: string, link: string): boolean {
  const [file, anchor] = link.split("#");
  const target = file ? join(dirname(page), file) : page;
  if (!existsSync(join(PROJECT, target))) return false;
  return anchor === undefined || !target.endsWith(".md") || anchors(target).has(anchor);
}

test("every file and folder that the design documents name exists", (t) => {
  for (const page of ["ARCHITECTURE.md", "CONTRIBUTING.md", ...DESIGN_PAGES]) {
    const paths = sourcePaths(page);
    t.not(paths.length, 0, `${page} names no source file`);
    const missing = paths.filter((path) => !existsSync(join(PROJECT, path)));
    t.deepEqual(missing, [], page);
  }
});

test("ARCHITECTURE.md links to every design page", (t) => {
  const links = relativeLinks("ARCHITECTURE.md");
  t.not(DESIGN_PAGES.length, 0);
  const unlisted = DESIGN_PAGES.filter((page) => !links.includes(page));
  t.deepEqual(unlisted, []);
});

test("relative links and anchors resolve in all Markdown files", (t) => {
  const links = PAGES.flatMap((page) => relativeLinks(page).map((link) => ({ page, link })));
  const broken = links.filter(({ page, link }) => !resolves(page, link));
  t.deepEqual(broken, []);
});
