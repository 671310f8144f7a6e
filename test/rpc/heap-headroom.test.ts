/** Tests what V8 does with the settings and collections that a large stream causes, each in a process of its own. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import test from "ava";

const MODULE = new URL("../../src/rpc/heap-headroom.js", import.meta.url);
/** Buffers are freed at once, so that the results do not depend on the load of the machine. */
const OPTIONS = ["--no-concurrent-array-buffer-sweeping", "--no-warnings", "--input-type=module"];

function run(script: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const imports = `import v8 from "node:v8"; import { noteStreamed } from "${MODULE}";`;
  return promisify(execFile)(process.execPath, [...OPTIONS, "--eval", imports + script]);
}

test("V8's limit on the heap is changed only while much data is streamed", async (t) => {
  // The tag is a hash of V8's options.
  const result = await run(`import { mock } from "node:test";
    mock.timers.enable({ apis: ["setTimeout"] });
    const usual = v8.cachedDataVersionTag();
    for (let count = 0; count < 1000; count++) noteStreamed(4096);
    for (const step of [() => noteStreamed(1 << 19), () => noteStreamed(1 << 19), () => mock.timers.tick(2000)]) {
      step();
      console.log(v8.cachedDataVersionTag() === usual ? "usual" : "changed");
    }`);
  t.deepEqual(result, { stdout: "usual\nchanged\nusual\n", stderr: "" });
});

test("the buffers of a stream are freed before they reach 30 MiB", async (t) => {
  const { stdout } = await run(`const buffers = () => v8.getHeapStatistics().external_memory;
    const before = buffers();
    let most = 0;
    for (let count = 0; count < 200; count++) {
      noteStreamed(Buffer.allocUnsafe(1 << 20).length);
      most = Math.max(most, buffers() - before);
    }
    console.log(String(most >> 20));`);
  t.true(Number(stdout) > 0 && Number(stdout) < 30, stdout);
});
