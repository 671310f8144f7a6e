/** Every command and flag that the real `docker compose --help` lists is accepted, or answered with an alternative. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import { BUILD } from "../../scripts/fabric/programs.js";
import { translateDockerArguments } from "../../src/cli/docker-compatibility.js";
import { buildProgram } from "../../src/cli/program.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { execute } from "../cli/run.js";

const COMPOSE = join(BUILD, "compose/docker-compose");
const helpOf = (...words: string[]): string => execFileSync(COMPOSE, [...words, "--help"], { encoding: "utf8" });

/** Returns each spelling of each flag, with a value if it takes one. */
function flagsIn(help: string): readonly (readonly string[])[] {
  const rows = [...help.matchAll(/^ {2}(?:(-\w), | {4})(--[\w-]+)( (?!docker)\w+)?/gm)];
  return rows.flatMap(([, short, long, type]) =>
    [short ?? [], long!].flat().map((flag) => (type ? [flag, "1"] : [flag])),
  );
}

const ROOT_HELP = helpOf();
const COMMANDS = [
  ...ROOT_HELP.split("Commands:")
    .at(-1)!
    .matchAll(/^ {2}([a-z]+) /gm),
].map(([, name]) => name!);
const ARGUMENTS: Readonly<Record<string, readonly string[]>> = {
  exec: ["web", "true"],
  run: ["web"],
  cp: ["web:/a", "b"],
  port: ["web", "80"],
};

/** Parses a command line as tsctl does, and performs nothing. */
async function isAccepted(words: readonly string[]): Promise<boolean> {
  const translated = translateDockerArguments(words);
  let isPerformed = false;
  const program = buildProgram(async () => {
    isPerformed = true;
  });
  for (const command of [program, ...program.commands]) command.exitOverride().configureOutput({ writeErr: () => {} });
  await program.parseAsync(translated, { from: "user" }).catch(() => {});
  return isPerformed;
}

test("the help of Compose is understood", (t) => {
  t.true(COMMANDS.length >= 30 && COMMANDS.includes("up"));
  t.deepEqual(flagsIn(helpOf("kill")).slice(-2), [
    ["-s", "1"],
    ["--signal", "1"],
  ]);
  t.true(flagsIn(ROOT_HELP).length >= 12);
});

for (const command of COMMANDS) {
  test.serial(`docker compose ${command}: each flag is accepted, or answered in one line`, async (t) => {
    const args = ARGUMENTS[command] ?? [];
    const lines = [
      [command, ...args],
      ...flagsIn(ROOT_HELP).map((flag) => [...flag, command, ...args]),
      ...flagsIn(helpOf(command)).map((flag) => [command, ...flag, ...args]),
    ];
    for (const words of lines) {
      // Renewing anonymous volumes has tests of its own.
      if (command === "up" && /^(?:-V|--renew-anon-volumes)$/.test(words[1] ?? "")) continue;
      if (await isAccepted(words)) continue;
      const { status, stdout, stderr } = await execute(words);
      t.deepEqual([status, stdout], [2, ""], words.join(" "));
      t.regex(oneLine(stderr), /^tsctl: (?:-[\w-]+:|unknown command \w+;) .{10,}\n$/, words.join(" "));
    }
    t.true(lines.length > 12);
  });
}

test("the daily flags are among the accepted ones", async (t) => {
  for (const line of [
    "up --scale web=2 --no-recreate --quiet-pull",
    "exec -d --index 2 --no-TTY web true",
    "-f a.yaml config --services --format yaml",
    "port --index 2 --protocol udp web 53",
    "-s /run/a.sock kill -s HUP web",
  ])
    t.true(await isAccepted(line.split(" ")), line);
});

test("a flag that tsctl has with another meaning is answered too", async (t) => {
  for (const [line, answer] of [
    ["up --timeout 30", /^tsctl: --timeout: .* cannot be set with a flag\n +Set stop_grace_period in the Compose file/],
    ["down --timeout=30", /Set stop_grace_period in the Compose file/],
    ["run -p 8080:80 web", /publishes no port/],
    ["config -q ls", /--quiet: this flag must come after the subcommand, as in "tsctl config ls --quiet"/],
    ["up --no-recreate --force-recreate", /cannot be combined/],
  ] as const) {
    const { status, stderr } = await execute(line.split(" "));
    t.is(status, 2, line);
    t.regex(stderr, answer);
  }
});
