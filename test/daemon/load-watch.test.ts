/** Tests that V8 is set to speed while the Engine API is busy, and otherwise saves memory. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { LoadWatch } from "../../src/daemon/engine-api/load-watch.js";

test("V8 optimizes for speed under load, and for memory again afterwards", async (t) => {
  const told: string[] = [];
  let wake = () => {};
  const calm = new Promise<void>((resolve) => {
    wake = resolve;
  });
  const load = new LoadWatch((what) => {
    told.push(what);
    if (what === "memory") wake();
  }, 20);
  for (let at = 0; at < 199; at++) load.request();
  t.deepEqual(told, []);
  for (let at = 0; at < 300; at++) load.request();
  t.deepEqual(told, ["speed"]);
  // The timer does not keep a process alive, so something else has to.
  const awake = setInterval(() => {}, 1000);
  await calm;
  clearInterval(awake);
  t.deepEqual(told, ["speed", "memory"]);
});

test("this version of Node recognizes the V8 flags", async (t) => {
  const settings = join(import.meta.dirname, "../../src/daemon/v8-settings.js");
  const program = `const { optimizeFor } = await import(${JSON.stringify(settings)}); optimizeFor("memory"); optimizeFor("speed"); optimizeFor("memory");`;
  const args = ["--optimize-for-size", "--input-type=module", "-e", program];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  t.is(stdout + stderr, "");
});
