import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DEFAULT_PATH } from "../../../src/agent/runtime/process/environment.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { makeTaskBed, processTask } from "./task-bed.js";

test("a task that can never run is rejected in one line before anything is created", async (t) => {
  const bed = makeTaskBed(t);
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "plain"), "text", { mode: 0o644 });
  const cases: readonly [readonly string[], object, string][] = [
    [["nodee"], {}, `command not found: nodee (looked in ${DEFAULT_PATH})`],
    [["sh"], { env: ["PATH=/nowhere:/no"] }, "command not found: sh (looked in /nowhere:/no)"],
    [["./sh"], { dir: "/usr" }, "command not found: ./sh"],
    [["/etc"], {}, "/etc is a directory, not a program"],
    [[`${folder}/plain`], {}, `${folder}/plain is not executable`],
    [["sh"], { user: "nosuchuser" }, "no such user: nosuchuser"],
    [["sh"], { user: "root:nosuchgroup" }, "no such group: nosuchgroup"],
    [["sh"], { groups: ["nosuchgroup"] }, "no such group: nosuchgroup"],
    [["sh"], { user: "4294967295" }, "no such user: 4294967295"],
    [["sh"], { dir: "/nosuchfolder" }, "working directory /nosuchfolder: ENOENT"],
    [["sh"], { dir: "/etc/passwd" }, "working directory /etc/passwd is not a directory"],
  ];
  for (const [command, spec, message] of cases) {
    const error = await t.throwsAsync(bed.controller(command, spec).prepare());
    t.like(error, { name: "TaskError", fatal: true, message: `web.1: ${message}` });
  }
  t.deepEqual(await bed.executor.list(), []);
});

test("a spec that makes no sense has no controller", (t) => {
  const bed = makeTaskBed(t);
  const refused = (command: readonly string[], spec: object, message: string) =>
    t.like(
      t.throws(() => bed.controller(command, spec)),
      { name: "TaskError", fatal: true, message: `web.1: ${message}` },
    );
  refused([], {}, "the service has no command");
  refused(["sh"], { dir: "relative" }, "the working directory relative is not an absolute path");
  refused(["sh"], { stopSignal: "SIGNOT" }, "no such stop signal: SIGNOT");
  refused(["sh"], { env: ["=x"] }, 'invalid environment variable name ""');
  refused(["sh"], { env: ["a b=x"] }, 'invalid environment variable name "a b"');
  refused(["sh"], { pidsLimit: -1 }, "resource limits must not be negative");
  refused(["sh\0"], {}, "the command, working directory or user contains a NUL character; remove that character");
  const escaping = processTask("../escape", ["sh"]);
  t.throws(() => bed.executor.controller(escaping), { message: /invalid task ID/ });
  const other = Task.fromPartial({
    id: "x",
    spec: {
      runtime: { $case: "generic", value: { kind: "process", payload: { typeUrl: "type.googleapis.com/other" } } },
    },
  });
  t.throws(() => bed.executor.controller(other), {
    message: /^x: the process runtime needs a payload of type .*, not type/,
  });
});

test("programs are found by PATH, by absolute path and below the working folder", async (t) => {
  const bed = makeTaskBed(t);
  for (const [command, spec] of [
    [["sh", "-c", "exit 5"], {}],
    [["/bin/sh", "-c", "exit 5"], {}],
    [["./sh", "-c", "exit 5"], { dir: "/bin" }],
    [["bin/sh", "-c", "exit 5"], { dir: "/" }],
    [["sh", "-c", "exit 5"], { env: ["PATH=/nowhere:/bin"], user: "nobody" }],
  ] as const) {
    const task = await bed.started(command, { ...spec, env: "env" in spec ? [...spec.env] : [] });
    t.is((await task.wait()).code, 5, command.join(" "));
  }
});
