/** Tests when the output of a build is shown. */
import test from "ava";
import { BuildOutput } from "../../src/cli/stack/build-output.js";
import { ManualClock } from "../manager/manual-clock.js";

const LEGACY = "Step 2/3 : RUN npm ci\n ---> Using cache\n ---> c83d45b18974\n";
const BUILDKIT = "#5 [2/3] RUN npm ci\n#5 CACHED\n\n#6 exporting to image\n#6 DONE 0.1s\n";

function begin(...pieces: readonly string[]): { output: BuildOutput; clock: ManualClock; printed(): string } {
  const clock = new ManualClock();
  let printed = "";
  const output = new BuildOutput({ writeError: (text) => (printed += text) }, "web\n", clock);
  for (const piece of pieces) output.add(piece);
  return { output, clock, printed: () => printed };
}

for (const [title, pieces, wanted] of [
  ["the legacy builder's cache hits", [LEGACY], ""],
  ["BuildKit's cache hits", [BUILDKIT], ""],
  ["cache hits and a warning", [LEGACY, "[Warning] A was not consumed\n"], "[Warning] A was not consumed\n"],
  [
    "a step of the legacy builder",
    [LEGACY, " ---> Runn", "ing in 1\n", "ok\n"],
    `web\n${LEGACY} ---> Running in 1\nok\n`,
  ],
  ["a step of BuildKit", [BUILDKIT, "#7 0.214 added 3 packages\n"], `web\n${BUILDKIT}#7 0.214 added 3 packages\n`],
] as const) {
  test(`a build with ${title} prints ${wanted.startsWith("web") ? "all" : "only its warnings"}`, (t) => {
    const { output, printed } = begin(...pieces);
    output.end();
    t.is(printed(), wanted);
  });
}

test("a slow build shows its progress after ten seconds", (t) => {
  const { output, clock, printed } = begin("Sending build context\n");
  clock.advance(9_999);
  t.is(printed(), "");
  clock.advance(1);
  output.add("Step 1/3\n");
  t.is(printed(), "web\nSending build context\nStep 1/3\n");
});
