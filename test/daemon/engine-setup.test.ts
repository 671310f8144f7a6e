import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import test from "ava";
import { installRuntime } from "../../src/agent/engine/oci-runtime.js";
import { setupFlags } from "../../src/daemon/agent/runtime-registration.js";
import { DEFAULT_ENGINE_SOCKET, setUpEngine, withRuntime } from "../../src/daemon/engine-setup.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PATH = "/var/lib/swarmd/runtime/tswarm";
const OURS = { runtimes: { tswarm: { path: PATH } } };

const added: readonly (readonly [title: string, before: string, after: object | undefined])[] = [
  ["no file", "", OURS],
  ["an empty one", " \n", OURS],
  ["other settings", '{"live-restore": true}', { "live-restore": true, ...OURS }],
  ["other runtimes", '{"runtimes": {"x": {"path": "/x"}}}', { runtimes: { x: { path: "/x" }, ...OURS.runtimes } }],
  ["no runtimes", '{"runtimes": {}}', OURS],
  ["runtimes that are null", '{"runtimes": null}', OURS],
  ["another path", '{"runtimes": {"tswarm": {"path": "/old"}}}', OURS],
  ["ours already", JSON.stringify(OURS), undefined],
  ["a byte-order mark and CRLF", '\uFEFF{\r\n  "debug": true\r\n}\r\n', { debug: true, ...OURS }],
];
for (const [title, before, after] of added) {
  test(`the runtime is added to ${title}`, (t) => {
    const text = withRuntime(before, "daemon.json", PATH);
    t.deepEqual(text === undefined ? undefined : JSON.parse(text), after);
  });
}

test("the runtime is taken out, and all else stays", (t) => {
  t.is(withRuntime('{"debug": true}', "daemon.json", undefined), undefined);
  const text = withRuntime(JSON.stringify({ debug: true, ...OURS }), "daemon.json", undefined);
  t.deepEqual(JSON.parse(text!), { debug: true });
});

test("the configuration's indentation is preserved", (t) => {
  t.is(withRuntime('{\n\t"a": 1\n}', "f", PATH), `${JSON.stringify({ a: 1, ...OURS }, undefined, "\t")}\n`);
});

const ENTRY = `"tswarm": {\n      "path": "${PATH}"\n    }`;
const kept: Readonly<Record<string, readonly [before: string, after: string]>> = {
  "its layout and large numbers": [
    '{\n  "dns": ["a", "b"],\n  "Hard": 9223372036854775807\n}\n',
    `{\n  "dns": ["a", "b"],\n  "Hard": 9223372036854775807,\n  "runtimes": {\n    ${ENTRY}\n  }\n}\n`,
  ],
  "the place of its runtimes, and what only looks like them": [
    '{\n  "runtimes": {\n    "x": {"path": "\\"}"}\n  },\n  "a": "runtimes",\n  "b": {"runtimes": {}}\n}\n',
    `{\n  "runtimes": {\n    "x": {"path": "\\"}"},\n    ${ENTRY}\n  },\n  "a": "runtimes",\n  "b": {"runtimes": {}}\n}\n`,
  ],
};
for (const [title, [before, after]] of Object.entries(kept)) {
  test(`a configuration keeps ${title}`, (t) => t.is(withRuntime(before, "f", PATH), after));
}

test("the error about a broken configuration does not quote it", (t) => {
  t.notRegex(t.throws(() => withRuntime('{"http-proxy": hush}', "f", PATH)).message, /hush/);
});

test("the agent repeats only a set-up that was made, for the engine that it was made for", async (t) => {
  const folder = temporaryDirectory(t);
  const setup = { configFile: join(folder, "daemon.json"), pidFile: join(folder, "docker.pid"), isRemoval: false };
  const flags = (socket: string, env = {}) => setupFlags(folder, socket, env);
  t.is(flags(DEFAULT_ENGINE_SOCKET), undefined);
  installRuntime(folder);
  t.deepEqual([flags(DEFAULT_ENGINE_SOCKET), flags("/other.sock")], [["--state-dir", folder], undefined]);
  await setUpEngine(folder, setup);
  const chosen = ["--state-dir", folder, "--pid-file", setup.pidFile, "--config-file", setup.configFile];
  t.deepEqual(flags("/other.sock"), chosen);
  t.is(flags("/other.sock", { TSWARM_ENGINE_SETUP: "no" }), undefined);
  await setUpEngine(folder, { ...setup, isRemoval: true });
  t.deepEqual([flags(DEFAULT_ENGINE_SOCKET), flags("/other.sock")], [undefined, undefined]);
});

test("an engine with --add-runtime gets no runtime in its file, with which it would not start", async (t) => {
  const folder = temporaryDirectory(t);
  const setup = { configFile: join(folder, "daemon.json"), pidFile: join(folder, "docker.pid"), isRemoval: false };
  symlinkSync("/bin/sh", join(folder, "dockerd"));
  const flags = ["--add-runtime=x=/x", "--config-file", setup.configFile];
  const engine = spawn(join(folder, "dockerd"), ["-c", "echo; read line", ...flags]);
  t.teardown(() => void engine.kill());
  await once(engine.stdout, "data");
  writeFileSync(setup.pidFile, `${engine.pid}`);
  await t.throwsAsync(setUpEngine(folder, setup), { message: /has the flag --add-runtime.*move the runtimes/ });
  t.false(existsSync(setup.configFile));
});

for (const text of ["{", "[]", "null", '{"a": 1,}', '{"runtimes": []}']) {
  test(`a configuration that the engine could not read is named and left alone: ${text}`, (t) => {
    t.throws(() => withRuntime(text, "/etc/docker/daemon.json", PATH), {
      message: /\/etc\/docker\/daemon\.json.*; fix the file and try again$/,
    });
  });
}

test("set-up makes the runtime and the configuration, and its removal leaves neither", async (t) => {
  const folder = temporaryDirectory(t);
  const setup = {
    configFile: join(folder, "docker/daemon.json"),
    pidFile: join(folder, "docker.pid"),
    isRemoval: false,
  };
  // The pid file is stale, and another process has reused its pid.
  writeFileSync(setup.pidFile, `${process.pid}\n`);
  t.regex(await setUpEngine(folder, setup), /added the runtime tswarm; Docker Engine is not running/);
  const { runtimes } = JSON.parse(readFileSync(setup.configFile, "utf8")) as typeof OURS;
  t.is(statSync(runtimes.tswarm.path).mode & 0o777, 0o700);
  t.regex(await setUpEngine(folder, setup), /already has the runtime tswarm/);
  const other = join(folder, "other");
  t.true(
    (await setUpEngine(other, setup)).includes(`replaced the runtime tswarm (${runtimes.tswarm.path}) with ${other}/`),
  );
  t.regex(await setUpEngine(folder, setup), /the old runtime belonged to a tswarmd with another state directory/);
  await setUpEngine(folder, { ...setup, isRemoval: true });
  t.false(existsSync(setup.configFile) || existsSync(runtimes.tswarm.path));
});

test("a configuration that is a link stays one, with its permissions", async (t) => {
  const folder = temporaryDirectory(t);
  const kept = join(folder, "kept.json");
  const configFile = join(folder, "daemon.json");
  writeFileSync(kept, "{}");
  chmodSync(kept, 0o640);
  symlinkSync(kept, configFile);
  for (const isRemoval of [false, true]) {
    await setUpEngine(folder, { configFile, pidFile: join(folder, "docker.pid"), isRemoval });
    t.is(readlinkSync(configFile), kept);
    t.deepEqual(
      JSON.parse(readFileSync(kept, "utf8")),
      isRemoval ? {} : { runtimes: { tswarm: { path: join(folder, "runtime/tswarm") } } },
    );
    t.is(statSync(kept).mode & 0o777, 0o640);
  }
  t.deepEqual(readdirSync(folder).sort(), ["daemon.json", "kept.json", "runtime"]);
});
