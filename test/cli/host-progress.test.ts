/** Tests the lines that show what each host is doing during a setup or an upgrade. */
import test from "ava";
import { HostProgress } from "../../src/cli/hosts/progress.js";
import type { Terminal } from "../../src/cli/terminal.js";

const LONG = "waiting for another program to finish installing packages";

function drawn(rows: number): readonly string[] {
  let text = "";
  const screen: Partial<Terminal> = {
    isScreen: true,
    columns: () => 40,
    rows: () => rows,
    writeError: (written) => {
      text = written;
    },
  };
  const progress = new HostProgress(screen as Terminal, ["a", "host2"]);
  progress.show("a", LONG);
  progress.show("host2", "joining");
  return text
    .split("\x1b[2K")
    .slice(1)
    .map((line) => line.trimEnd());
}

test("a long step is wrapped below the start of its text", (t) => {
  t.deepEqual(drawn(24), [
    "a      waiting for another program to",
    "       finish installing packages",
    "host2  joining",
  ]);
});

test("on a screen without room for more lines, each host keeps one", (t) => {
  t.is(drawn(3).length, 2);
});
