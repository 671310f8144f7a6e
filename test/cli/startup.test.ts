/** Tests that a command does not load the modules of other commands, because imports determine how fast tsctl starts. */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import test from "ava";
import type { Command } from "commander";
import { buildCommandTree, loadCommands } from "../../src/cli/command-tree.js";
import { buildProgram } from "../../src/cli/program.js";

const ROOT = new URL("../../", import.meta.url);
const CLI = new URL("src/cli/", ROOT);

const IMPORT = /^(?:import|export)\s(?:[^;"']*?\sfrom\s+)?["']([^"']+)["'];?$/gm;
const known = new Map<string, readonly string[]>();

function specifiersOf(module: URL): readonly string[] {
  const found = known.get(module.href) ?? [...readFileSync(module, "utf8").matchAll(IMPORT)].map((match) => match[1]!);
  known.set(module.href, found);
  return found;
}

/** Every file and package that importing a compiled module loads, dynamic imports left out. */
function loadedBy(entry: URL): Set<string> {
  const loaded = new Set<string>();
  const waiting = [entry];
  for (let at = waiting.pop(); at !== undefined; at = waiting.pop()) {
    const name = fileURLToPath(at).slice(fileURLToPath(ROOT).length);
    if (loaded.has(name)) continue;
    loaded.add(name);
    for (const specifier of specifiersOf(at)) {
      if (specifier.startsWith(".")) waiting.push(new URL(specifier, at));
      else loaded.add(specifier);
    }
  }
  return loaded;
}

test("the list of commands is loaded without the wire types and the native bindings", (t) => {
  const loaded = [...loadedBy(new URL("run.js", CLI))];
  t.deepEqual(
    loaded.filter((name) => !name.startsWith("src/cli/") && !name.startsWith("node:")).sort(),
    // A context may have a certificate, which is PEM; none of these modules imports any other than these.
    [
      "commander",
      "src/client/socket-address.js",
      "src/client/ssh/host.js",
      "src/host/wrapping-command.js",
      "src/log/stack-trace.js",
      "src/model/nodes/local-sockets.js",
      "src/model/text/amount.js",
      "src/model/text/decode.js",
      "src/model/text/duration.js",
      "src/model/text/message-parts.js",
      "src/model/text/shell-quote.js",
      "src/operations/failure.js",
      "src/security/pki/pem.js",
    ],
  );
});

test("only doctor and migrate, which examine the host, load the native bindings", (t) => {
  const native = /^(koffi|native-bindings\/|netns\/|ipvs\/|overlay\/)/;
  const files = readdirSync(CLI, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".js"));
  t.true(files.length > 40);
  const loading = files.filter((name) => [...loadedBy(new URL(name, CLI))].some((one) => native.test(one)));
  t.deepEqual(loading.sort(), [
    "doctor/firewall.js",
    "doctor/native-ipv6.js",
    "doctor/port-rules.js",
    "migrate/agreement.js",
  ]);
});

test("nothing in tsctl loads execa, and what every command needs loads no gRPC library", (t) => {
  const files = readdirSync(CLI, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".js"));
  for (const name of files) t.false(loadedBy(new URL(name, CLI)).has("execa"), name);
  for (const name of ["../client/open-connection.js", "node/list.js", "service/list.js"])
    t.false(loadedBy(new URL(name, CLI)).has("@grpc/grpc-js"), name);
});

test("a command line loads only the command that it names", async (t) => {
  const loaded = async (line: string) =>
    [...(await loadCommands(line.split(" ")))].flatMap(([{ summary }, definition]) => (definition ? [summary] : []));
  for (const line of ["--help", "service --help", "constructor"]) t.deepEqual(await loaded(line), [], line);
  for (const line of ["service ls", "svc list", "service -n ls", "--timeout 1s service ls", "service ls --context rm"])
    t.deepEqual(await loaded(line), ["List services"], line);
});

test("a command that is loaded on demand has the same help as in the whole program", async (t) => {
  const check = async (expected: Command, path: readonly string[]) => {
    for (const flags of [[], ["--context", "node"]]) {
      let command = buildCommandTree(async () => {}, await loadCommands([...flags, ...path, "--help"]));
      for (const name of path) command = command.commands.find((child) => child.name() === name)!;
      t.is(command.helpInformation(), expected.helpInformation());
    }
    for (const child of expected.commands) await check(child, [...path, child.name()]);
  };
  const program = buildProgram(async () => {});
  await check(program, []);
});
