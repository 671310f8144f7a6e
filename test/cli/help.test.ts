/** The help of every command fits the terminal, and has the style of docker's. */
import test from "ava";
import type { Command } from "commander";
import { commandsFrom, pathOf, TSCTL } from "../../scripts/manual/tsctl-commands.js";
import { execute } from "./run.js";

function helpAt(command: Command, columns: number): string {
  let text = "";
  command.configureOutput({ getOutHelpWidth: () => columns, writeOut: (more) => (text += more) }).outputHelp();
  return text;
}

const longerThan = (columns: number, text: string) => text.split("\n").filter(({ length }) => length > columns);
const withoutLayout = (text: string) => text.replace(/ \\\n|\s/g, "");

test("without a terminal, no help is wider than 80 columns", async (t) => {
  for (const path of commandsFrom(TSCTL).map(pathOf)) {
    const { stdout } = await execute([...path.split(" ").slice(1), "--help"]);
    t.true(stdout.startsWith(`Usage: ${path}`.split(" ", 2).join(" ")), path);
    t.deepEqual(longerThan(80, stdout), [], path);
  }
});

test("help follows the width of the terminal, and loses no text", (t) => {
  const create = commandsFrom(TSCTL).find((command) => pathOf(command) === "tsctl service create")!;
  for (const columns of [60, 120]) {
    const help = helpAt(create, columns);
    t.deepEqual(longerThan(columns, help), []);
    t.notDeepEqual(longerThan(columns - 10, help), []);
    t.is(withoutLayout(help), withoutLayout(helpAt(create, 1000)));
  }
  t.regex(helpAt(create, 80), /--name web .* \\\n {6}--image nginx/, "a long example can be pasted");
});

test("summaries and descriptions of flags are capitalised phrases without a full stop", (t) => {
  const texts = commandsFrom(TSCTL).flatMap((one) => [one.summary(), ...one.options.map((flag) => flag.description)]);
  t.deepEqual([...new Set(texts.filter((text) => !/^[A-Z].*[^.]$/.test(text)))], []);
});
