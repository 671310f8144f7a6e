/** Tests how `tsctl up` gets a decision about a folder, against a real manager. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runCommandLine } from "../../src/cli/command-line.js";
import { processTerminal } from "../../src/cli/terminal.js";
import { slotUser, volumeBinding, volumeUses } from "../../src/model/volumes/volume-use.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const FILE = `services:
  web: { image: "127.0.0.1:1/a@sha256:${"0".repeat(64)}", volumes: ["./data:/data"], deploy: { replicas: 2 } }`;

test("up asks once about untracked content, and changes nothing without an answer", async (t) => {
  const { socket, manager } = await TestCluster.start(t, 0);
  const folder = temporaryDirectory(t);
  mkdirSync(join(folder, "data"));
  writeFileSync(join(folder, "data/rows"), "1");
  writeFileSync(join(folder, "compose.yaml"), FILE);
  const up = async (answer?: string, ...flags: string[]): Promise<string> => {
    const texts: string[] = [];
    const write = (text: string): void => void texts.push(text);
    async function* bytes(): AsyncGenerator<Buffer> {
      yield Buffer.from(`${answer}\n`);
    }
    const input = { isTerminal: answer !== undefined, bytes, raw: () => () => {} };
    const args = ["-s", socket, "up", "--no-wait", "-p", "shop", "-f", join(folder, "compose.yaml"), ...flags];
    const status = await runCommandLine(args, { ...processTerminal(), env: {}, write, writeError: write, input });
    return `${status} ${texts.join("")}`.replace(/\s+/g, " ");
  };
  t.regex(
    await up(),
    /^1 .*such as \.\/data\/rows To .* --follow \.\/data\. To .* --copy-once \.\/data\. To .* --start-empty \.\/data/,
  );
  t.regex(await up(""), /^1 .*\[f\/c\/s\] tsctl: .* Nothing was changed/);
  t.regex(
    await up("", "--follow", "data", "--copy-once", "./data/"),
    /^2 .*--follow and --copy-once cannot both be used for /,
  );
  t.regex(await up("f", "--dry-run"), /^0 .*volume shop_dir--data, 1 file updated at each deployment/);
  t.deepEqual(
    manager.store.view((read) => [...read.all("config"), ...read.all("secret"), ...read.all("service")]),
    [],
  );
  t.regex(await up("c"), /^0 .*1 file copied once/);
  t.regex(await up(), /^0 .*nothing to change/);
  const { spec } = manager.store.view((read) => read.all("service"))[0]!;
  t.is(volumeBinding(volumeUses(slotUser("", spec, 1))[0]!, spec), "pinned", "both replicas see the same files");
});
