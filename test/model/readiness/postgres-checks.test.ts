import { spawnSync } from "node:child_process";
import test from "ava";
import { ContainerSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { guardedTest, mayNeedGuard } from "../../../src/model/readiness/postgres-checks.js";
import { specWarnings } from "../../../src/model/spec-warnings.js";

function outcome([program, ...args]: readonly string[]): readonly unknown[] {
  const { status, stdout, stderr } = spawnSync(program!, args, { encoding: "utf8" });
  return [status, stdout, stderr];
}

for (const shell of ["dash", "bash"]) {
  test(`a guarded check has the status and the output of its line in ${shell}`, (t) => {
    for (const line of [
      "true",
      "false || exit 1",
      `echo "it's"; echo b >&2; exit 2 # end`,
      "exec echo $#",
      "false; :",
    ]) {
      for (const flags of ["-c", "-ec"]) {
        const plain = outcome([shell, flags, line]);
        t.deepEqual(outcome([shell, flags, guardedTest(["CMD-SHELL", line])![1]!]), plain, line);
        t.deepEqual(outcome(guardedTest(["CMD", shell, flags, line])!.slice(1)), plain, line);
      }
    }
  });
}

const SCRIPT = ["CMD", "/check"];
const CASES: readonly (readonly [Partial<ContainerSpec>, readonly string[], "guarded" | "warned" | "nothing"])[] = [
  [{ image: "postgres:17" }, ["CMD-SHELL", "/check"], "guarded"],
  [{ image: "db" }, ["CMD-SHELL", "pg_isready || exit 1"], "guarded"],
  [{ image: "db" }, ["CMD", "/bin/bash", "-c", "pg_isready || exit 1"], "guarded"],
  [{ image: "postgres:17", init: true }, ["CMD-SHELL", "pg_isready || exit 1"], "nothing"],
  [{ image: "nginx" }, ["CMD-SHELL", "curl localhost || exit 1"], "nothing"],
  [{ image: "postgres:17" }, ["CMD", "pg_isready"], "nothing"],
  [{ image: "postgres:17" }, ["NONE"], "nothing"],
  [{ image: "postgres:17@sha256:00" }, SCRIPT, "warned"],
  [{ image: "postgis/postgis", args: ["-c", "jit=off"] }, SCRIPT, "warned"],
  [{ image: "db", command: ["/usr/bin/postgres"] }, SCRIPT, "warned"],
  [{ image: "postgres:17", init: true }, SCRIPT, "nothing"],
  [{ image: "postgres:17", args: ["sleep", "1000"] }, SCRIPT, "nothing"],
  [{ image: "postgres:17", command: ["patroni"] }, SCRIPT, "nothing"],
  [{ image: "example/postgres-exporter" }, SCRIPT, "nothing"],
  [{ image: "postgres:5000/web" }, SCRIPT, "nothing"],
];

for (const [fields, check, expected] of CASES) {
  test(`${JSON.stringify(fields)} with the check ${check.join(" ")}: ${expected}`, (t) => {
    const value = ContainerSpec.fromPartial({ ...fields, healthcheck: { test: check } });
    const spec = ServiceSpec.fromPartial({ task: { runtime: { $case: "container", value } } });
    t.is(mayNeedGuard(value, check) && guardedTest(check) !== undefined, expected === "guarded");
    t.regex(specWarnings(undefined, spec).join(), expected === "warned" ? /init: true/ : /^$/);
    t.deepEqual(specWarnings(spec, spec), []);
  });
}
