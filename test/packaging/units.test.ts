/** Checks the unit files with systemd's own tools, and that they agree with the programs. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { MANAGER_NODE_OPTIONS, MANAGER_PRIORITY } from "../../src/daemon/manager/manager-process.js";
import { START_TIMEOUT_MS } from "../../src/daemon/manager/manager-unit.js";
import { PROJECT } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const run = promisify(execFile);
const FOLDER = join(PROJECT, "packaging/systemd");
const unit = (name: string) => readFileSync(join(FOLDER, name), "utf8");

interface Finding {
  readonly set: boolean;
  readonly name: string;
  readonly exposure: string | null;
}

async function exposure(name: string): Promise<number> {
  const args = ["security", "--offline=true", "--no-pager", join(FOLDER, name)];
  const { stdout } = await run("systemd-analyze", args, { env: { ...process.env, LC_ALL: "C" } });
  const [, score] = /Overall exposure level for \S+: ([\d.]+)/.exec(stdout) ?? [];
  if (score === undefined) throw new Error(`no score in: ${stdout}`);
  return Number(score);
}

async function findings(name: string): Promise<ReadonlyMap<string, Finding>> {
  const args = ["security", "--offline=true", "--json=short", join(FOLDER, name)];
  const { stdout } = await run("systemd-analyze", args);
  return new Map((JSON.parse(stdout) as Finding[]).map((one) => [one.name, one]));
}

test("the agent's exposure is 4.2 at most, and what the documentation says", async (t) => {
  const score = await exposure("tswarmd.service");
  t.true(score <= 4.2, String(score));
  t.true(readFileSync(join(PROJECT, "docs/install.md"), "utf8").includes(`\`tswarmd.service\` ${score}`));
});

test("the manager's exposure is 1.6 at most, and what the documentation says", async (t) => {
  const score = await exposure("tswarm-manager.service");
  t.true(score <= 1.6, String(score));
  t.true(readFileSync(join(PROJECT, "docs/install.md"), "utf8").includes(`\`tswarm-manager.service\` ${score}`));
});

test("the manager has no capability, no device, no namespace, no way to more rights", async (t) => {
  const found = await findings("tswarm-manager.service");
  for (const [name, one] of found) {
    if (
      /^(CapabilityBoundingSet|RestrictNamespaces|PrivateUsers|PrivateDevices|NoNewPrivileges|User|ProtectSystem)/.test(
        name,
      )
    )
      t.true(one.set, name);
  }
  t.true(found.size > 50);
});

test("the agent's unit leaves the frames of other bridges alone, those of virtual machines for one", (t) => {
  const [, modules = ""] = /for m in ([^;]+); do modprobe/.exec(unit("tswarmd.service")) ?? [];
  t.true(modules.split(" ").includes("vxlan"));
  t.false(modules.split(" ").includes("br_netfilter"));
});

test("both say why MemoryDenyWriteExecute is off", (t) => {
  for (const name of ["tswarmd.service", "tswarm-manager.service"]) {
    t.notRegex(unit(name), /^MemoryDenyWriteExecute=/m);
    t.regex(unit(name), /^# MemoryDenyWriteExecute stays off: V8/m);
  }
});

test("systemd finds no fault in the units", async (t) => {
  const root = temporaryDirectory(t);
  const names = ["tswarmd.service", "tswarm-manager.service", "tswarm-manager.path", "tswarm-shutdown.service"];
  // systemd checks that the executables exist, and the package's are not installed on this machine.
  for (const name of names) {
    const text = unit(name)
      .replaceAll(/^ExecStart=\S+/gm, "ExecStart=/bin/true")
      .replaceAll(/^Documentation=.*\n/gm, "");
    writeFileSync(join(root, name), text);
  }
  mkdirSync(join(root, "empty"));
  for (const name of names) {
    const { stdout, stderr } = await run("systemd-analyze", ["verify", "--recursive-errors=no", join(root, name)]);
    const own = `${stdout}${stderr}`.split("\n").filter((line) => line.includes("tswarm"));
    t.deepEqual(own, [], name);
  }
});

test("the manager's unit starts it as the daemon does elsewhere", (t) => {
  const text = unit("tswarm-manager.service");
  t.true(
    text.includes(
      `/usr/lib/tswarm/bin/node ${MANAGER_NODE_OPTIONS.join(" ")} /usr/lib/tswarm/build/src/manager/main.js`,
    ),
  );
  t.regex(text, new RegExp(`^Nice=${MANAGER_PRIORITY}$`, "m"));
});

test("after the longest wait for the manager, the agent has at least as long for its own start", (t) => {
  const limitMs = (name: string) => Number(/^TimeoutStartSec=(\d+)$/m.exec(unit(name))?.[1]) * 1000;
  t.true(limitMs("tswarm-manager.service") > START_TIMEOUT_MS);
  t.true(limitMs("tswarmd.service") >= 2 * START_TIMEOUT_MS);
});

test("a restart of the agent leaves tasks and sockets alone", (t) => {
  const text = unit("tswarmd.service");
  t.regex(text, /^KillMode=process$/m);
  t.regex(text, /^Delegate=yes$/m);
  // systemd would make root the owner of everything in such a folder, and remove it with the unit.
  t.notRegex(text, /^(State|Runtime)Directory=/m);
  t.regex(unit("tswarm-manager.service"), /^RuntimeDirectoryPreserve=yes$/m);
});
