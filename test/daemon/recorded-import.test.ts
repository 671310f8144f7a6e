/** `tswarmd import` of a recorded backup, and a daemon without an engine on the result. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { managerAnswers, managerRuns } from "../../scripts/fabric/control-client.js";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import { runTsctl } from "../../scripts/fabric/tsctl.js";
import { runImport } from "../../src/daemon/state/import-command.js";
import { fingerprint, recordedKey, recordedPath, unpack } from "../migrate/docker-state/recorded-folders.js";
import { DaemonHosts } from "./daemon-host.js";

test.serial("a locked backup of one of three managers becomes a cluster that opens with the same key", async (t) => {
  t.timeout(300_000);
  const [host] = new DaemonHosts(t, "imp", 1).hosts;
  const { stateDir, control } = host!;
  const folder = unpack(t, "locked");
  const before = fingerprint(folder);
  const flags = { dockerState: folder, unlockKeyFile: undefined, addresses: {}, engineSocket: undefined };
  const refused = (into: string, message: RegExp) => t.throwsAsync(runImport(into, flags), { message });
  mkdirSync(join(stateDir, "volumes"), { recursive: true });
  writeFileSync(join(stateDir, "volumes/kept"), "");
  await refused(join(folder, "state"), /^the state directory .* overlaps /);
  await refused(stateDir, /is locked; give the unlock key with --unlock-key-file$/);
  t.deepEqual(host!.files(), ["volumes"]);

  const [program, ...args] = inNamespaceCommand(host!.host.namespace, [
    ...[DAEMON, "--engine-socket", "off", "import", "--docker-state", folder],
    ...["-d", stateDir, "--unlock-key-file", "-"],
  ]);
  const { status, stdout, stderr } = spawnSync(program!, args, { encoding: "utf8", input: recordedKey() });
  t.deepEqual([status, stderr], [0, ""]);
  const text = stdout.replaceAll("\n", " ");
  t.regex(text, /4 nodes, 5 services, 4 networks, 3 secrets, 2 configs/);
  t.regex(
    text,
    new RegExp(`its only manager, at ${host!.host.address}:2377.*are workers now: h\\d, h\\d.*tsctl unlock`),
  );
  t.deepEqual(
    [host!.files(), host!.files("volumes")],
    [["certificates", "manager", "membership.json", "volumes"], ["kept"]],
  );
  await refused(stateDir, /already belongs to a node of a cluster/);
  t.is(fingerprint(folder), before);

  await host!.start("--engine-socket", "off");
  await until("the manager answers", () => managerAnswers(control));
  t.false(await managerRuns(control));
  t.is(
    spawnSync(process.execPath, [join(BUILD, "src/cli/main.js"), "-s", control, "unlock"], { input: recordedKey() })
      .status,
    0,
  );
  const tsctl = async (...args: readonly string[]) =>
    (await runTsctl({ args: ["-s", control, ...args], env: {} })).stdout;
  const recorded = (file: string) => JSON.parse(readFileSync(recordedPath("locked", file), "utf8"));
  const swarm = recorded("swarm.json");
  await until("the manager leads", async () => (await tsctl("node", "ls")).includes("Leader"));
  t.is(await tsctl("unlock-key", "-q"), recordedKey());
  t.is((await tsctl("join-token", "-q", "worker")).trim(), swarm.JoinTokens.Worker);
  for (const kind of ["node", "service", "secret", "config"]) {
    const ids = recorded(`${kind}s.json`).map(({ ID }: { ID: string }) => ID);
    t.deepEqual((await tsctl(kind, "ls", "-q")).trim().split("\n").sort(), ids.sort());
  }
});
