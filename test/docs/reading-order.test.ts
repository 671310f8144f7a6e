/** Checks that the manual's index lists every page, and that the guides link to each other in its order. */
import { join } from "node:path";
import test from "ava";
import { projectFiles, sourceText } from "../sources.js";
import { indexRows, listed } from "./markdown.js";

/** Returns the page that the last line of a guide links to. */
function nextOf(guide: string): string | undefined {
  const target = /\nNext: .*?\]\(([^)]+)\).*\n$/.exec(sourceText(guide))?.[1];
  return target && join("docs", target);
}

test("each guide links to the next one of the index, and the last one to the reference", (t) => {
  const guides = listed("Guides");
  const order = [...guides, ...listed("Reference")];
  t.not(guides.length, 0);
  t.deepEqual(
    guides.map((guide) => [guide, nextOf(guide)]),
    guides.map((guide, index) => [guide, order[index + 1]]),
  );
});

test("the index lists every page of the manual once", (t) => {
  const index = ["docs/README.md", ...["Guides", "Reference"].flatMap(indexRows).flat()];
  const isPage = (path: string) => /^docs\/(reference\/|upgrade-notes\/)?[^/]+\.md$/.test(path);
  t.deepEqual(index.filter(isPage).sort(), projectFiles().filter(isPage).sort());
});
