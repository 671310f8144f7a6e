/** Tests the part of a task's set-up that reads secrets, in a shell with its own mounts, also when the agent ends in the middle. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readlinkSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import {
  PAYLOADS,
  PayloadFeed,
  payloadLines,
  readPayloadFiles,
} from "../../../src/agent/runtime/process/payload-files.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const fail = (reason: string): never => {
  throw new Error(reason);
};
const secret = (name: string) => ({
  secretId: name,
  secretName: name,
  target: { $case: "file" as const, value: { name, uid: "0", gid: "0", mode: 0o444 } },
});
const FILES = readPayloadFiles([secret("one"), secret("two")], [], fail);

/** Creates a folder with the FIFO, and a function that runs the set-up shell in it. */
function begin(t: ExecutionContext, sizes: readonly number[]) {
  const folder = temporaryDirectory(t);
  execFileSync("mkfifo", [join(folder, PAYLOADS)]);
  const script = ["set -e", "umask 077", ...payloadLines(FILES, sizes), "cat /run/secrets/one /run/secrets/two"];
  const run = () => {
    const shell = spawn("unshare", ["--mount", "--propagation", "private", "sh", "-c", script.join("\n")], {
      cwd: folder,
    });
    let out = "";
    let errors = "";
    shell.stdout.on("data", (data) => {
      out += data;
    });
    shell.stderr.on("data", (data) => {
      errors += data;
    });
    const over = once(shell, "close").then(([status]) => ({ status: status as number, out, errors }));
    /** Whether the set-up has the FIFO open. */
    const reads = () => {
      try {
        return readlinkSync(`/proc/${shell.pid}/fd/7`) === path;
      } catch {
        return false;
      }
    };
    return { over, reads };
  };
  const path = join(folder, PAYLOADS);
  return { path, run };
}

test("all payload data arrives through the FIFO", async (t) => {
  const { path, run } = begin(t, [3, 200_000]);
  const feed = new PayloadFeed(path, [Buffer.from("abc"), Buffer.alloc(200_000, "x")]);
  const { status, out, errors } = await run().over;
  feed.close();
  t.is(errors, "");
  t.is(status, 0);
  t.is(out, `abc${"x".repeat(200_000)}`);
});

test("an agent that exits during the transfer makes the set-up fail instead of leaving a truncated file", async (t) => {
  const { path, run } = begin(t, [3, 200_000]);
  const feed = new PayloadFeed(path, [Buffer.from("abc"), Buffer.alloc(1000, "x")]);
  const { over, reads } = run();
  // Written data stays in the pipe once a reader has it open, so the reader gets the data before EOF.
  await until(reads);
  feed.close();
  const { status, out, errors } = await over;
  t.is(status, 1);
  t.is(out, "");
  t.is(errors, "two was not received completely\n");
});

test("the next agent unblocks a set-up whose agent exited before anything was read", async (t) => {
  const { path, run } = begin(t, [3, 3]);
  const { over } = run();
  let isOver = false;
  void over.then(() => {
    isOver = true;
  });
  await until(() => {
    PayloadFeed.hangUp(path);
    return isOver;
  });
  const { status, errors } = await over;
  t.is(status, 1);
  t.is(errors, "one was not received completely\n");
});

test("a secret or config with an invalid file target is rejected by name", (t) => {
  const read = (name: string, more: object = {}) =>
    readPayloadFiles(
      [{ ...secret("pw"), target: { $case: "file", value: { name, uid: "", gid: "", mode: 0, ...more } } }],
      [],
      fail,
    );
  t.throws(() => read("../x"), { message: /^secret pw: the target "..\/x" is not a clean path/ });
  t.throws(() => read("x", { uid: "www" }), { message: "secret pw: uid and gid must be numbers" });
  t.throws(() => readPayloadFiles([{ ...secret("pw"), target: undefined }], [], fail), {
    message: "secret pw has no target file",
  });
  t.is(read("/run/secrets/deep/x")[0]?.target, "deep/x", "below the folder, however it is written");
  t.deepEqual(payloadLines([], []), []);
});
