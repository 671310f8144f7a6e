/** Tests what `tsctl backup WORD` says to a word that was not meant as a file. */
import { bareWordWarnings } from "../../src/cli/backup/bare-word.js";
import { overview, status } from "../client/diagnosis/sample-backups.js";
import { tsctl } from "./run.js";
import { test } from "./shop.js";

test("the name of a volume is refused, whatever the flags are", async (t) => {
  const { peer } = t.context;
  peer.overrides.set("getBackups", () => overview(status({ volume: "shop_data" })));
  for (const flags of [[], ["--target", "s3"], ["--detach"]]) {
    const { status, stderr } = await tsctl(peer, "backup", "shop_data", ...flags);
    t.is(status, 2);
    t.regex(stderr, /shop_data is a volume: back it up with "tsctl backup create shop_data", or write \.\/shop_data/);
  }
});

test("other bare words get a warning, and paths get none", (t) => {
  const guess = (word: string) => bareWordWarnings(word).map((text) => /backup (\S+)"\?$/.exec(text)?.[1] ?? "");
  const meant = { status: "ls", lsit: "ls", verfy: "verify", restroe: "restore", now: "create", "swarm.bak": "" };
  for (const [word, command] of Object.entries(meant)) t.deepEqual(guess(word), [command], word);
  for (const path of ["./status", "/backup/shop_data", "backups/state"]) t.deepEqual(guess(path), []);
});
