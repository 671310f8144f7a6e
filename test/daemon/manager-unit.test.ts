/** Tests the manager as a systemd unit: the files that control it, and how the daemon interprets its state. */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until as untilTrue } from "../../scripts/fabric/poll.js";
import type { ManagerCondition } from "../../src/daemon/manager/manager-client.js";
import { ManagerUnit } from "../../src/daemon/manager/manager-unit.js";
import type { ManagerStart } from "../../src/daemon/node/start-plan.js";

const FIRST: ManagerStart = { join: ["first:1"], forceNewCluster: false };

/** @param result the result that systemd reports for a finished run */
function unit(t: ExecutionContext, result = "success") {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-unit-"));
  const enabled = join(folder, "enabled");
  const flags = join(folder, "flags");
  const events: string[] = [];
  const wakes: (() => void)[] = [];
  const note = (event: string) => {
    events.push(event);
    for (const wake of wakes) wake();
  };
  const bed: { serves: boolean; starts: boolean; looks: ManagerCondition[] } = {
    serves: false,
    starts: true,
    looks: [],
  };
  const runner = new ManagerUnit({
    unit: "m.service",
    folder,
    user: undefined,
    flags: (start) => [
      "--state-dir",
      folder,
      ...start.join,
      ...(start.bootstrap ? ["--bootstrap", start.bootstrap] : []),
    ],
    restart: () => ({ join: ["again:1"], forceNewCluster: false }),
    // Simulates the path unit, which starts the manager when the file exists.
    look: async () => {
      if (bed.starts && existsSync(enabled)) bed.serves = true;
      return bed.looks.shift() ?? (bed.serves ? "running" : "away");
    },
    onServing: (serving) => note(serving ? "serving" : "not serving"),
    onRemoved: () => note("removed"),
    log: note,
    systemctl: async (...args) => {
      note(args.join(" "));
      if (args[0] === "stop") bed.serves = false;
      return args[0] === "show" ? `${result}\n` : "";
    },
    lookMs: 1,
  });
  t.teardown(async () => {
    await runner.release();
    rmSync(folder, { recursive: true, force: true });
  });
  const until = (event: string) =>
    new Promise<void>((resolve) => {
      const look = () => events.includes(event) && resolve();
      wakes.push(look);
      look();
    });
  return { runner, bed, events, enabled, flags, until, told: () => readFileSync(flags, "utf8") };
}

test("the unit is started through its enabled and flags files, and the bootstrap flag is dropped afterwards", async (t) => {
  const { runner, enabled, flags, told, until } = unit(t);
  await runner.begin({ ...FIRST, bootstrap: "/b" });
  t.true(runner.isKept);
  t.true(existsSync(enabled));
  t.regex(told(), /^TSWARM_MANAGER_FLAGS=--state-dir \S+ again:1\n$/, "a cluster is begun once");
  t.is(statSync(flags).mode & 0o777, 0o640);
  await until("serving");
  await runner.stop();
  t.false(existsSync(enabled));
  await until("stop m.service");
});

test("a unit that fails to start is reported, and not supervised", async (t) => {
  const { runner, bed, enabled } = unit(t, "exit-code");
  bed.starts = false;
  await t.throwsAsync(runner.begin(FIRST), {
    message: /^m\.service failed to start: exit-code; see "journalctl -u m\.service"/,
  });
  t.false(runner.isKept);
  t.false(existsSync(enabled));
});

test("the unit keeps running while the daemon is down, and is adopted again", async (t) => {
  const first = unit(t);
  await first.runner.begin(FIRST);
  await first.until("serving");
  await first.runner.release();
  t.true(existsSync(first.enabled));
  t.true(first.bed.serves);
  t.false(first.events.some((event) => event.startsWith("stop")));
  await first.runner.begin(FIRST);
  t.false(
    first.events.some((event) => event.startsWith("stop")),
    "it is not started anew",
  );
});

test("a manager that deletes its enabled file counts as removed, and can be promoted again", async (t) => {
  const { runner, bed, events, enabled, until } = unit(t);
  runner.promote(FIRST);
  await until("serving");
  bed.starts = false;
  bed.serves = false;
  rmSync(enabled);
  await until("removed");
  t.false(runner.isKept);
  t.true(events.includes("not serving"));
  bed.starts = true;
  runner.promote(FIRST);
  await untilTrue("the unit is enabled", () => existsSync(enabled));
  t.true(runner.isKept);
});

test("restarting a crashed manager is left to systemd", async (t) => {
  const { runner, bed, events, enabled, until } = unit(t);
  await runner.begin(FIRST);
  await until("serving");
  bed.starts = false;
  bed.serves = false;
  await until("not serving");
  t.true(existsSync(enabled));
  t.true(runner.isKept);
  t.false(events.includes("removed"));
});

test("a starting manager does not count as serving, and a probe timeout leaves the state unchanged", async (t) => {
  const { runner, bed, events, until } = unit(t);
  bed.looks = ["away", "starting", "silent", "starting"];
  await runner.begin({ ...FIRST, bootstrap: "/b" });
  t.deepEqual(bed.looks, [], "begun only once it can be turned to");
  await until("serving");
  bed.looks = ["silent", "silent", "running"];
  await untilTrue("all conditions were polled", () => bed.looks.length === 0);
  t.false(events.includes("not serving"));
  bed.looks = ["starting"];
  await until("not serving");
  t.true(runner.isKept);
});
