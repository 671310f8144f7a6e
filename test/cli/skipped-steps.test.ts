/** Tests that a pre-start label without effect is shown. */
import { PRE_START_LABEL } from "../../src/model/hooks/pre-start.js";
import { processService } from "./fixtures.js";
import { output } from "./output.js";
import { tsctl } from "./run.js";
import { test } from "./shop.js";

test("service ls and inspect say why a stored pre-start label has no effect", async (t) => {
  const labelled = (name: string, text: string, change: object = {}) => {
    const { spec, ...service } = processService(name);
    const annotations = { ...spec!.annotations!, labels: { [PRE_START_LABEL]: text } };
    return { ...service, spec: { ...spec!, annotations, ...change } };
  };
  t.context.peer.services = [
    labelled("bad", "[1"),
    labelled("good", "migrate"),
    labelled("job", "migrate", { mode: { $case: "globalJob", value: {} } }),
  ];
  const { status, stderr } = await tsctl(t.context.peer, "service", "ls");
  t.is(status, 0);
  t.regex(
    stderr,
    /^bad: the label tswarm.pre-start has no effect: the value is not valid JSON.*\njob: .*no effect on a job\n$/,
  );
  t.regex(await output(t, "service", "inspect", "bad"), /^Warning: +the label tswarm.pre-start has no effect/m);
});
