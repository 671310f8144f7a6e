/** Tests how tsctl reports whether a node can run containers. */

import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { EngineAbsentError } from "../../src/agent/engine/engine-error.js";
import type { EngineInfo } from "../../src/agent/engine/engine-types.js";
import { evidentProblem } from "../../src/agent/runtime/docker/engine-problems.js";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { askEngine, checkEngine, type EngineFacts } from "../../src/cli/doctor/containers.js";
import { engineJson } from "../../src/cli/doctor/json.js";
import { containersText, engineOf } from "../../src/cli/node/containers.js";
import type { InstalledEngines } from "../../src/host/installed-engines.js";
import { twinned } from "../wording/twinned.js";

const SOCKET = "/run/docker.sock";
const GOOD: EngineFacts = {
  ServerVersion: "20.10.24+dfsg1",
  Runtimes: { runc: {}, tswarm: {} },
  LiveRestoreEnabled: true,
  CgroupDriver: "systemd",
  CgroupVersion: "2",
};
const findingsOf = await twinned(checkEngine, "src/cli/doctor/containers.ts");
const assessEngine = (...args: Parameters<typeof checkEngine>) => engineJson(findingsOf(...args));
const page = (...args: Parameters<typeof assessEngine>) =>
  assessEngine(...args)
    .checks.map(({ name, found, remedy }) => `${name}: ${found}${remedy && `: ${remedy}`}\n`)
    .join("");

test("doctor on an engine that is ready, and on one that is not: each line ends with what to type", (t) => {
  t.is(
    page(SOCKET, { facts: GOOD }),
    `engine: docker 20.10.24+dfsg1 at /run/docker.sock
OCI runtime: tswarm is registered
live restore: on: containers keep running when Docker Engine restarts
control groups: version 2, driver systemd
`,
  );
  t.true(assessEngine(SOCKET, { facts: GOOD }).usable);
  const plain = { ...GOOD, Runtimes: { runc: {} }, LiveRestoreEnabled: false };
  const text = page(SOCKET, { facts: plain });
  t.regex(text, /OCI runtime: .*: tswarmd engine-setup$/m);
  t.regex(
    text,
    /live restore: .*"live-restore": true in \/etc\/docker\/daemon\.json, then run "systemctl reload docker"$/m,
  );
  t.false(assessEngine(SOCKET, { facts: plain }).usable);
  t.true(assessEngine(SOCKET, { facts: { ...GOOD, LiveRestoreEnabled: false } }).usable, "it is advice");
  t.false(assessEngine(SOCKET, { facts: { ...GOOD, ServerVersion: "19.03.15" } }).usable);
  const inSwarm = { ...plain, Swarm: { LocalNodeState: "active" } };
  t.regex(page(SOCKET, { facts: inSwarm }), /^live restore: off, as Docker's Swarm mode requires$/m);
});

test("doctor tells what the daemon has found out about the engine, and knows Podman without it", (t) => {
  const node = { engine: "docker 20.10.24", engineProblem: "a test container failed to start: check runc" };
  t.regex(page(SOCKET, { facts: GOOD }, node), /^tasks: a test container failed to start: check runc$/m);
  t.false(assessEngine(SOCKET, { facts: GOOD }, node).usable);
  t.true(assessEngine(SOCKET, { facts: GOOD }, { ...node, engineProblem: "" }).usable);
  t.regex(page(SOCKET, { facts: { ...GOOD, BuildahVersion: "1.28.2" } }), /^engine: Podman at /);
});

const SNAP_FOLDER = "/var/snap/docker/common/var-lib-docker";
const KINDS: readonly (readonly [title: string, Partial<EngineFacts>, name?: string])[] = [
  ["the snap", { OperatingSystem: "Ubuntu Core 24", Runtimes: {} }, "Docker from the snap"],
  ["the snap, with the runtime added by hand", { OperatingSystem: "Ubuntu Core 22" }, "Docker from the snap"],
  ["the snap, known by its folder", { DockerRootDir: SNAP_FOLDER, Runtimes: {} }, "Docker from the snap"],
  ["an engine in the snap's old folder", { OperatingSystem: "Ubuntu 24.04.1 LTS", DockerRootDir: SNAP_FOLDER }],
  ["rootless Docker", { SecurityOptions: ["name=seccomp,profile=builtin", "name=rootless"] }, "rootless Docker"],
  ["remapped users", { SecurityOptions: ["name=userns"] }],
  ["Docker Desktop", { OperatingSystem: "Docker Desktop", Runtimes: {} }, "Docker Desktop"],
  ["rootless Podman", { BuildahVersion: "1.28.2", SecurityOptions: ["name=rootless"] }, "Podman"],
];
for (const [title, more, name] of KINDS) {
  test(`doctor and the agent on ${title}`, (t) => {
    const facts = { ...GOOD, ...more };
    t.is(assessEngine(SOCKET, { facts }).usable, name === undefined);
    if (name === undefined) return;
    for (const text of [page(SOCKET, { facts }), evidentProblem(facts as EngineInfo)!]) {
      t.regex(text, new RegExp(`^(engine:|the engine is) ${name}\\b.*docker\\.io`));
      t.notRegex(text, /engine-setup/);
    }
  });
}

const ABSENT: readonly (readonly [InstalledEngines, RegExp])[] = [
  [{ hasDockerd: true }, /systemctl start docker.*--engine-socket/],
  [{ hasDockerd: true, other: "rootless" }, /rootless Docker/],
  [{ hasDockerd: false, other: "snap" }, /Docker from the snap/],
  [{ hasDockerd: false, other: "desktop" }, /Docker Desktop/],
  [{ hasDockerd: false, other: "podman" }, /Podman/],
];
for (const [host, expected] of ABSENT) {
  test(`without a socket, doctor and the agent do not ask for engine-setup on ${JSON.stringify(host)}`, (t) => {
    const report = page(SOCKET, { code: "ENOENT", reason: "" }, undefined, host);
    for (const text of [report, new EngineAbsentError(SOCKET, host).message]) {
      t.regex(text, expected);
      t.notRegex(text, /engine-setup/);
    }
  });
}

test("doctor without an engine is one line", (t) => {
  const away = (code: string | undefined) => page(SOCKET, { code, reason: "refused" });
  t.is(
    away("ENOENT"),
    `engine: no Docker Engine at ${SOCKET}: run "apt install docker.io", then "tswarmd engine-setup"\n`,
  );
  t.is(away("ECONNREFUSED"), `engine: the Docker Engine at ${SOCKET} is not running: systemctl start docker\n`);
  t.regex(away("EACCES"), /permission denied .*: sudo tsctl doctor\n$/);
  t.regex(away(undefined), /does not respond \(refused\): journalctl -u docker\n$/);
  t.regex(page("off", undefined), /^engine: disabled by --engine-socket off: /);
});

test("the engine is asked at its socket; one that fails says so", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "tsw-engine-"));
  const socket = join(folder, "docker.sock");
  let status = 200;
  const server = createServer((request, response) => {
    response.writeHead(request.url === "/info" ? status : 404).end(JSON.stringify(GOOD));
  });
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  t.like(await askEngine(socket), { code: "ENOENT" });
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  t.deepEqual(await askEngine(socket), { facts: GOOD });
  status = 500;
  t.deepEqual(await askEngine(socket), { code: undefined, reason: "HTTP status 500" });
});

test("a node says by which engine it runs containers, or why it runs none", (t) => {
  const textOf = (labels: Record<string, string>, plugins: readonly string[] = []) =>
    containersText(
      engineOf(
        Node.fromPartial({
          description: {
            engine: { engineVersion: "28.5.2", labels, plugins: plugins.map((type) => ({ type, name: "overlay" })) },
          },
        }),
      ),
    );
  const agent = { "tswarm.load-balancer": "ipvs" };
  t.is(textOf({ ...agent, "tswarm.engine": "docker 20.10.24" }, ["Network"]), "docker 20.10.24");
  t.is(
    textOf({ ...agent, "tswarm.engine": "docker 20.10.24", "tswarm.engine.problem": "it is not set up" }),
    "no: it is not set up",
  );
  t.is(textOf(agent, ["Network"]), "no", "an older agent, or one that was told to run none");
  t.is(textOf({}, ["Network"]), "docker 28.5.2", "a node of Docker's own");
  t.is(textOf({}), "no", "one of SwarmKit's");
});
