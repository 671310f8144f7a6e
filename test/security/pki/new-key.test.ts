/** Tests generating keys during garbage collection. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";

const MODULE = join(import.meta.dirname, "../../../src/security/pki/new-key.js");
/** A program that deadlocks if it uses the key objects that Node generates directly. */
const PROGRAM = `const { newPrivateKey } = await import(${JSON.stringify(MODULE)});
for (let i = 0; i < 5000; i++) {
  const key = newPrivateKey();
  for (let j = 0; j < 200; j++) ({ j });
  key.asymmetricKeyDetails;
  key.export({ format: "jwk" });
}
console.log("ended");`;

test("a key can be read while the job that made it is collected", async (t) => {
  const args = ["--max-semi-space-size=1", "--input-type=module", "-e", PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 120_000, killSignal: "SIGKILL" });
  t.is(stdout, "ended\n");
});
