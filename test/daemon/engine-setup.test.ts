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
import test, { type ExecutionContext } from "ava";
import { installRuntime, recordChosenEngine } from "../../src/agent/engine/oci-runtime.js";
import { loopbackRemedy, setupFlags } from "../../src/daemon/agent/runtime-registration.js";
import { DEFAULT_ENGINE_SOCKET, setUpEngine, withLoopback, withRuntime } from "../../src/daemon/engine-setup.js";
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

/** Starts a process that passes for a dockerd with these flags. */
async function withEngine(t: ExecutionContext, ...flags: readonly string[]) {
  const folder = temporaryDirectory(t);
  const setup = { configFile: join(folder, "daemon.json"), pidFile: join(folder, "docker.pid"), isRemoval: false };
  symlinkSync("/bin/sh", join(folder, "dockerd"));
  const engine = spawn(join(folder, "dockerd"), ["-c", "echo; read line", ...flags, "--config-file", setup.configFile]);
  t.teardown(() => void engine.kill());
  await once(engine.stdout, "data");
  writeFileSync(setup.pidFile, `${engine.pid}`);
  return { folder, setup, engine };
}

test("an engine with --add-runtime gets no runtime in its file, with which it would not start", async (t) => {
  const { folder, setup } = await withEngine(t, "--add-runtime=x=/x");
  await t.throwsAsync(setUpEngine(folder, setup), { message: /has the flag --add-runtime.*move the runtimes/ });
  t.false(existsSync(setup.configFile));
});

for (const flags of [["--insecure-registry=lan:5000"], ["--insecure-registry", "lan:5000"]]) {
  test(`an engine with ${flags.join(" ")} gets no list in its file, and the advice names the flag`, async (t) => {
    const { folder, setup } = await withEngine(t, ...flags);
    const advice = /add the flag "--insecure-registry 127\.0\.0\.0\/8"/;
    await t.throwsAsync(setUpEngine(folder, { ...setup, allowsLoopback: true }), { message: advice });
    t.false(existsSync(setup.configFile));
    installRuntime(folder);
    recordChosenEngine(folder, setup);
    for (const env of [{}, { TSWARM_ENGINE_SETUP: "no" }]) {
      const remedy = loopbackRemedy(folder, "/other.sock", folder, env);
      t.regex("obstacle" in remedy ? remedy.obstacle : "", advice);
    }
  });
}

test("the list is extended only for a running engine, which then reloads, and a draft beside the file stays", async (t) => {
  const { folder, setup, engine } = await withEngine(t);
  const allow = () => setUpEngine(folder, { ...setup, allowsLoopback: true });
  const texts = () => [setup.configFile, `${setup.configFile}.new`].map((file) => readFileSync(file, "utf8"));
  writeFileSync(setup.configFile, '{"insecure-registries": []}');
  writeFileSync(`${setup.configFile}.new`, "draft");
  const ended = once(engine, "exit");
  t.regex(await allow(), /added 127\.0\.0\.0\/8 .* is reloading/);
  t.deepEqual(await ended, [null, "SIGHUP"]);
  t.deepEqual(texts(), ['{"insecure-registries": ["127.0.0.0/8"]}', "draft"]);
  writeFileSync(setup.configFile, "{}");
  await t.throwsAsync(allow(), { message: /no running dockerd was found/ });
  t.deepEqual(texts(), ["{}", "draft"]);
});

const KEY = '"insecure-registries"';
const LOOPBACK = '"127.0.0.0/8"';
const extended: Readonly<Record<string, readonly [before: string, after: string | undefined]>> = {
  "an empty list": [`{${KEY}: [ ]}`, `{${KEY}: [${LOOPBACK} ]}`],
  "a list on one line, beside a large number": [
    `{\n  ${KEY}: ["a:1"],\n  "Hard": 9223372036854775807\n}`,
    `{\n  ${KEY}: ["a:1", ${LOOPBACK}],\n  "Hard": 9223372036854775807\n}`,
  ],
  "a list of lines, with a byte-order mark and CRLF": [
    `\uFEFF{\r\n\t${KEY}: [\r\n\t\t"a:1"\r\n\t]\r\n}\r\n`,
    `\uFEFF{\r\n\t${KEY}: [\r\n\t\t"a:1",\r\n\t\t${LOOPBACK}\r\n\t]\r\n}\r\n`,
  ],
  "brackets in an item, and what only looks like the list": [
    `{${KEY}: ["[::1]:5000"], "a": ${KEY}, "dns": [], "b": {${KEY}: []}}`,
    `{${KEY}: ["[::1]:5000", ${LOOPBACK}], "a": ${KEY}, "dns": [], "b": {${KEY}: []}}`,
  ],
  "the key twice": [`{${KEY}: ["a"], ${KEY}: ["b"]}`, `{${KEY}: ["a"], ${KEY}: ["b", ${LOOPBACK}]}`],
  "a list that was deleted while the engine ran": ["{}", `{\n  ${KEY}: [\n    ${LOOPBACK}\n  ]\n}\n`],
  "the prefix already": [`{${KEY}: [${LOOPBACK}]}`, undefined],
  "null, which is the default": [`{${KEY}: null}`, undefined],
};
for (const [title, [before, after]] of Object.entries(extended)) {
  test(`the loopback interface is allowed in a configuration with ${title}`, (t) =>
    t.is(withLoopback(before, "f"), after));
}

test("insecure registries that are no list are left alone", (t) => {
  t.throws(() => withLoopback(`{${KEY}: "a"}`, "f"), { message: /is not a list; fix the file/ });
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
