/** Runs the runtime compliance suite against containers of a real Docker Engine. */
import test from "ava";
import { EngineBed } from "../engine-bed.js";
import { type Behaviour, testRealRuntime } from "./suite.js";

let bed: EngineBed;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start();
});
test.after.always(async () => bed?.remove());

/** The command for each behaviour. Unless it runs under an init, a container's first process ignores signals for which it has no handler. */
const ARGUMENTS: Readonly<Record<Behaviour, readonly string[]>> = {
  runs: ["sleep", "1000000"],
  ends: ["sh", "-c", "exit 3"],
  impossible: ["no-such-program"],
  stubborn: ["sleep", "1000000"],
};

testRealRuntime("containers", async (t) => ({
  sandbox: bed.sandbox,
  ownStatus: 3,
  untilStubborn: async () => {},
  until: (work) => work,
  agent: () => bed.agent((line) => t.log(line)),
  task: (behaviour) => {
    const grace = { seconds: behaviour === "stubborn" ? 1 : 60, nanos: 0 };
    return bed.task({ args: [...ARGUMENTS[behaviour]], init: behaviour === "runs", stopGracePeriod: grace });
  },
}));
