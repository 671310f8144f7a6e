/** Runs the runtime compliance suite against processes on the host's file system. */
import type { ExecutionContext } from "ava";
import { ProcessExecutor } from "../../../../src/agent/runtime/process/process-executor.js";
import { makeTaskBed, processTask } from "../task-bed.js";
import { type Behaviour, type RealRuntimeBed, testRealRuntime } from "./suite.js";

const COMMANDS: Readonly<Record<Behaviour, readonly string[]>> = {
  runs: ["sleep", "1000000"],
  ends: ["sh", "-c", "exit 3"],
  impossible: ["no-such-program"],
  stubborn: ["sh", "-c", "trap '' TERM; echo ready; while :; do sleep 1000000; done"],
};

async function makeBed(t: ExecutionContext): Promise<RealRuntimeBed> {
  const { stateDir, nodeId, sandbox, said } = makeTaskBed(t);
  let tasks = 0;
  return {
    sandbox,
    ownStatus: 3,
    untilStubborn: (taskId) => said(taskId, "ready"),
    until: (work) => work,
    agent() {
      const executor = new ProcessExecutor({ stateDir, nodeId, log: (line) => t.log(line) });
      t.teardown(() => executor.stop());
      return executor;
    },
    task: (behaviour) =>
      processTask(`${behaviour}${++tasks}x${nodeId}`, COMMANDS[behaviour], {
        stopGracePeriod: { seconds: behaviour === "stubborn" ? 1 : 60, nanos: 0 },
      }),
  };
}

testRealRuntime("processes", makeBed);
