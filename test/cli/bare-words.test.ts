/** Tests what `tsctl backup WORD` says to a word that was not meant as a file. */

import { BACKUP_ENTRY } from "../../src/cli/backup/commands.js";
import { bareWordWarnings } from "../../src/cli/backup/file-argument.js";
import { buildCommandTree, loadCommands } from "../../src/cli/command-tree.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { overview, status } from "../diagnosis/sample-backups.js";
import { tsctl } from "./run.js";
import { test } from "./shop.js";

test("the name of a volume is refused, whatever the flags are", async (t) => {
  const { peer } = t.context;
  peer.overrides.set("getBackups", () => overview(status({ volume: "shop_data" })));
  for (const flags of [[], ["--target", "s3"], ["--detach"]]) {
    const { status, stderr } = await tsctl(peer, "backup", "shop_data", ...flags);
    t.is(status, 2);
    t.regex(oneLine(stderr), /shop_data is a volume, .*write \.\/shop_data; .* run "tsctl backup create shop_data"/);
  }
});

test("other bare words get a warning, and paths get none", (t) => {
  const guess = (word: string) => bareWordWarnings(word).map((text) => /backup (\S+)"\?$/.exec(text)?.[1] ?? "");
  const meant = { status: "ls", lsit: "ls", verfy: "verify", restroe: "restore", now: "create", "swarm.bak": "" };
  for (const [word, command] of Object.entries(meant)) t.deepEqual(guess(word), [command], word);
  for (const path of ["./status", "/backup/shop_data", "backups/state"]) t.deepEqual(guess(path), []);
});

test("with --key-file, the name of a subcommand is a file, as it was before the subcommand existed", async (t) => {
  const parsed = async (line: string): Promise<string> => {
    const words = line.split(" ");
    let found = "";
    const program = buildCommandTree(
      async (command) => {
        found = [command.name(), ...command.args, command.opts().keyFile].join(" ").trim();
      },
      await loadCommands(words),
    );
    await program.parseAsync(words, { from: "user" });
    return found;
  };
  const names = BACKUP_ENTRY.subcommands!.map((entry) => ("usage" in entry ? entry.usage.split(" ")[0] : entry.name));
  for (const name of [...names, "list", "help"]) {
    for (const rest of [`--key-file k ${name}`, `${name} --key-file=k`, `--format json --key-file k -- ${name}`])
      t.is(await parsed(`backup ${rest}`), `backup ./${name} k`);
  }
  t.is(await parsed("backup --key-file ls files"), "backup ./files ls");
  t.is(await parsed("backup files data"), "files data");
  t.like(await tsctl(t.context.peer, "backup", "--key-file", "k", "restore", "data"), { status: 2 });
});
