/** Reads the DNS settings of an engine from its flags and its daemon.json. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { EngineDnsReader } from "../../../src/agent/engine/engine-dns-reader.js";
import { recordChosenEngine } from "../../../src/agent/engine/oci-runtime.js";
import { parseEngineDns } from "../../../src/model/network/engine-dns.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const NONE = { servers: [], search: [], options: [] };

for (const [title, line, config, wanted] of [
  ["other settings", "dockerd -H fd://", { debug: true, dns: [] }, undefined],
  [
    "the file",
    "dockerd",
    { dns: ["192.0.2.53", "2001:db8::53"], "dns-search": ["corp"], "dns-opts": ["ndots:2"] },
    { servers: ["192.0.2.53", "2001:db8::53"], search: ["corp"], options: ["ndots:2"] },
  ],
  [
    "flags in both spellings, beside the file",
    "dockerd --dns 192.0.2.53 --dns=192.0.2.54 --dns-opt=rotate",
    { "dns-search": ["."] },
    { servers: ["192.0.2.53", "192.0.2.54"], search: ["."], options: ["rotate"] },
  ],
  ["a flag that begins like another", "dockerd --dns-search corp", {}, { ...NONE, search: ["corp"] }],
  ["wrong values", "dockerd --dns", { dns: ["ns.corp", 7], "dns-search": ["a\nb"], "dns-opts": null }, undefined],
] as const) {
  test(`an engine's DNS settings: ${title}`, (t) => t.deepEqual(parseEngineDns(line.split(" "), config), wanted));
}

test("a broken daemon.json is reported once, and leaves the settings as they were", (t) => {
  const folder = temporaryDirectory(t);
  const configFile = join(folder, "daemon.json");
  mkdirSync(join(folder, "runtime"));
  recordChosenEngine(folder, { pidFile: join(folder, "absent.pid"), configFile });
  const lines: string[] = [];
  const reader = new EngineDnsReader(folder, (line) => lines.push(line));
  t.is(reader.read(), undefined);
  for (const text of ['\uFEFF{"dns": ["192.0.2.53"]}', '{"password": hush', '{"password": hush']) {
    writeFileSync(configFile, text);
    t.deepEqual(reader.read(), { ...NONE, servers: ["192.0.2.53"] });
  }
  t.is(lines.length, 1);
  t.regex(lines[0]!, /daemon\.json: it is not valid JSON;/);
  writeFileSync(configFile, "");
  t.is(reader.read(), undefined);
});

test("the flags are those of the process in the engine's pid file", async (t) => {
  const folder = temporaryDirectory(t);
  const [program, pidFile] = [join(folder, "dockerd"), join(folder, "docker.pid")];
  symlinkSync("/bin/sh", program);
  const engine = spawn(program, ["-c", "echo; read line", "--dns", "192.0.2.53"]);
  t.teardown(() => engine.kill());
  await once(engine.stdout, "data");
  writeFileSync(pidFile, String(engine.pid));
  mkdirSync(join(folder, "runtime"));
  recordChosenEngine(folder, { pidFile, configFile: join(folder, "absent.json") });
  const wanted = process.platform === "linux" ? { ...NONE, servers: ["192.0.2.53"] } : undefined;
  t.deepEqual(new EngineDnsReader(folder, (line) => t.fail(line)).read(), wanted);
});
