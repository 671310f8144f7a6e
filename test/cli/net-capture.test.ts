/** Tests the flags of `tsctl net capture`, and its file. */

import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { mkfifo } from "../../native-bindings/libc.js";
import { openCaptureFile } from "../../src/cli/net/capture/output.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { tsctl } from "./run.js";
import { test } from "./shop.js";

test("a bad flag is refused in one line", async (t) => {
  for (const [flag, value] of [
    ["--port", "0"],
    ["--peer", "10.0.0.0/8"],
    ["--peer", "fe80::1%eth0"],
    ["--duration", "0"],
    ["--duration", "61m"],
    ["--max-size", "100"],
    ["--max-size", "3g"],
    ["--format", "json"],
  ] as const) {
    const { status, stderr } = await tsctl(t.context.peer, "net", "capture", "web", flag, value);
    t.is(status, 2);
    t.regex(oneLine(stderr), new RegExp(`^tsctl: ${flag}: .+\\n$`));
  }
});

test("a capture that does not start leaves files as they were, and one that starts makes them private", async (t) => {
  const [old, fresh] = ["old", "fresh"].map((name) => join(temporaryDirectory(t), name)) as [string, string];
  writeFileSync(old, "an earlier capture", { mode: 0o644 });
  for (const path of [old, fresh]) await (await openCaptureFile(path)).close();
  t.deepEqual([readFileSync(old, "utf8"), existsSync(fresh)], ["an earlier capture", false]);
  for (const path of [old, fresh]) {
    const file = await openCaptureFile(path);
    for (const text of ["a", "b"]) await file.write(Buffer.from(text));
    await file.close();
    t.deepEqual([readFileSync(path, "utf8"), statSync(path).mode & 0o777], ["ab", 0o600]);
  }
  await t.throwsAsync(openCaptureFile(join(old, "below")), { message: `cannot write ${old}/below: not a directory` });
});

test("a named pipe takes a capture until its reader closes it", async (t) => {
  const path = join(temporaryDirectory(t), "pipe");
  mkfifo(path, 0o600);
  const [file, reader] = await Promise.all([openCaptureFile(path), open(path)]);
  t.true(await file.write(Buffer.from("a")));
  await reader.close();
  t.false(await file.write(Buffer.from("b")));
  await file.close();
});
