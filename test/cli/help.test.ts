/** The help of every command fits the terminal, and has the style of docker's. */
import test from "ava";
import type { Command } from "commander";
import { commandsFrom, ownFlags, pathOf, sameAs, TSCTL } from "../../scripts/manual/tsctl-commands.js";
import { loadCommands } from "../../src/cli/command-tree.js";
import { ANSWERS_HEADING } from "../../src/cli/short-help.js";
import { execute } from "./run.js";

function helpAt(command: Command, columns: number): string {
  let text = "";
  command.configureOutput({ getOutHelpWidth: () => columns, writeOut: (more) => (text += more) }).outputHelp();
  return text;
}

async function helpOf(path: string, flag = "--help"): Promise<string> {
  const { status, stdout, stderr } = await execute([...path.split(" ").slice(1), flag]);
  if (status !== 0) throw new Error(`${path} ${flag}: ${stderr}`);
  return stdout;
}

const longerThan = (columns: number, text: string) => text.split("\n").filter(({ length }) => length > columns);
const withoutLayout = (text: string) => text.replace(/ \\\n|\s/g, "");

test("without a terminal, no help is wider than 80 columns", async (t) => {
  for (const path of commandsFrom(TSCTL).map(pathOf)) {
    for (const flag of ["--help", "--help-all"]) {
      const stdout = await helpOf(path, flag);
      t.true(stdout.startsWith(`Usage: ${path}`.split(" ", 2).join(" ")), path);
      t.deepEqual(longerThan(80, stdout), [], path);
    }
  }
});

test("the helps of tsctl and of up have at most 50 lines, and begin with what is used daily", async (t) => {
  const [root, up] = [await helpOf("tsctl"), await helpOf("tsctl up")];
  for (const help of [root, up]) t.true(help.trimEnd().split("\n").length <= 50, help);
  t.regex(root, /^Compose projects:\n {2}up /m);
  t.is(/^ {2}(-\S+)/m.exec(up)?.[1], "-f,");
  t.true(up.indexOf("--remove-orphans") < up.indexOf("--rollback-on-failure"));
  t.notRegex(up, /--accept-defaults|--take-over|--socket/);
});

test("a short help names all commands and own flags but the answers to refusals, and ends with the full help", async (t) => {
  for (const command of commandsFrom(TSCTL)) {
    const path = pathOf(command);
    const help = await helpOf(path);
    const words = new Set(help.split(/[\s,]+/));
    const flags = ownFlags(command).filter((one) => !one.hidden && one.helpGroupHeading !== ANSWERS_HEADING);
    const names = [
      ...command.commands.filter((one) => !sameAs(one)).map((one) => one.name()),
      ...flags.map(({ long }) => long!),
    ];
    t.deepEqual(
      names.filter((name) => !words.has(name)),
      [],
      path,
    );
    t.true(help.endsWith(`"${path} --help-all".\n`), path);
    if (command.parent) t.notRegex(help, /^ {2}--context /m, path);
  }
  t.regex(await helpOf("tsctl service ls"), /^ {2}--format <format> /m);
});

test("the full help describes every command and flag", async (t) => {
  for (const command of commandsFrom(TSCTL)) {
    const help = withoutLayout(await helpOf(pathOf(command), "--help-all"));
    const texts = [
      ...command.commands.filter((one) => !sameAs(one)).map((one) => one.name() + one.summary()),
      ...command.options.filter(({ hidden }) => !hidden).map(({ flags, description }) => flags + description),
    ];
    t.deepEqual(
      texts.filter((text) => !help.includes(withoutLayout(text))),
      [],
      pathOf(command),
    );
  }
});

test("every top-level command stands in one section of the help", async (t) => {
  const entries = [...(await loadCommands(["--help"])).keys()];
  t.deepEqual(TSCTL.commands.map((one) => one.summary()).sort(), entries.map(({ summary }) => summary).sort());
});

test("a flag that the short help leaves out is still suggested after a typing mistake", async (t) => {
  t.regex((await execute(["up", "--accept-default"])).stderr, /--accept-defaults\?/);
  t.regex((await execute(["node", "ls", "--contxt"])).stderr, /--context\?/);
  t.regex((await execute(["unlock-ky"])).stderr, /unlock-key\?/);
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

test("of two commands that do the same, the help lists one, and the other keeps its own help and flags", async (t) => {
  const others = commandsFrom(TSCTL).filter(sameAs);
  t.deepEqual(
    others.map((command) => pathOf(command).replace("tsctl ", "")),
    [
      "net ls",
      "volume backup",
      "volume backups",
      "volume restore",
      "task logs",
      "task exec",
      "backup-target backups",
      "cluster update",
      "cluster unlock",
      "cluster unlock-key",
      "cluster leave",
    ],
  );
  const isListed = async (command: Command) =>
    new RegExp(`^  ${command.name()}  `, "m").test(await helpOf(pathOf(command.parent!), "--help-all"));
  for (const other of others) {
    const path = pathOf(other);
    const usual = commandsFrom(TSCTL).find((one) => pathOf(one) === sameAs(other)!.replace(/ --.*/, ""))!;
    t.deepEqual([await isListed(other), await isListed(usual)], [false, true], path);
    const { status, stdout } = await execute([...path.split(" ").slice(1), "--help"]);
    t.is(status, 0, path);
    t.true(stdout.includes(`The usual command for this is "${sameAs(other)}".`), path);
    for (const { flags } of ownFlags(other).filter(({ hidden }) => !hidden)) t.true(stdout.includes(flags), flags);
  }
});

test("summaries and descriptions of flags are capitalised phrases without a full stop", (t) => {
  const texts = commandsFrom(TSCTL).flatMap((one) => [one.summary(), ...one.options.map((flag) => flag.description)]);
  t.deepEqual([...new Set(texts.filter((text) => !/^[A-Z].*[^.]$/.test(text)))], []);
});
