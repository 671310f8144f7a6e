import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir, uptime } from "node:os";
import { join } from "node:path";
import test from "ava";
import { GatewayAddresses } from "../../src/agent/network/gateway-addresses.js";
import { readTask } from "../../src/agent/network/local-task.js";
import { NetworkStateFile } from "../../src/agent/network/network-state-file.js";
import { replaceStateFile } from "../../src/agent/state-file.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { temporaryDirectory } from "../temporary-directory.js";

/** The contents that a power failure can leave on file systems that persist a rename before the file's data. */
const DAMAGED = { empty: "", zeros: "\0".repeat(512) };

for (const [name, contents] of Object.entries(DAMAGED)) {
  test(`state files that a power failure has damaged count as missing: ${name}`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "tswarm-state-"));
    try {
      const beforeBoot = Date.now() / 1000 - uptime() - 60;
      for (const file of ["gateway.json", "local.json", "rows.binpb"]) {
        writeFileSync(join(directory, file), contents);
        utimesSync(join(directory, file), beforeBoot, beforeBoot);
      }
      const addresses = new GatewayAddresses(join(directory, "gateway.json"), () => "172.18.0.0/16");
      t.is(addresses.take("a"), "172.18.0.2/16");
      const state = new NetworkStateFile(directory);
      t.deepEqual(state.readLocal(), { tasks: [], networks: [] });
      t.notThrows(() => state.readRows());
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
}

test("a state file that was damaged since the last boot is an error, because tasks may depend on it", async (t) => {
  const directory = temporaryDirectory(t);
  await replaceStateFile(join(directory, "local.json"), "{");
  t.deepEqual(readdirSync(directory), ["local.json"]);
  t.throws(() => new NetworkStateFile(directory).readLocal(), {
    message: /local\.json is corrupt .*; remove the file when/,
  });
});

test("the sandboxes of an earlier release count as handed over, since any of them may hold a VPN", async (t) => {
  const directory = temporaryDirectory(t);
  const state = new NetworkStateFile(directory);
  const tasks = [{ task: readTask(Task.fromPartial({ id: "t1" })).task }];
  await replaceStateFile(join(directory, "local.json"), JSON.stringify({ tasks, networks: [] }));
  t.true(state.readLocal().tasks[0]?.task.isHandedOver);
  await state.writeLocal({ tasks, networks: [] });
  t.deepEqual(state.readLocal(), { tasks, networks: [] });
});
