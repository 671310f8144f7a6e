import test from "ava";
import { DeclaredFacts } from "../../../../src/agent/runtime/docker/declared-facts.js";
import { engineLabels, enginePlugins } from "../../../../src/agent/runtime/docker/engine-facts.js";
import { temporaryDirectory } from "../../../temporary-directory.js";

test("an engine's labels are the node's, except tswarm's own", (t) => {
  const info = { ServerVersion: "29", Labels: ["disk=ssd", "rule=a=b", "tswarm.features=all", "bare"] };
  t.deepEqual(engineLabels(info), { disk: "ssd", rule: "a=b" });
});

test("installed plugins count while they are enabled, and each once", (t) => {
  const plugin = (Name: string, type: string, Enabled = true) => ({
    Name,
    Enabled,
    Config: { Interface: { Types: [`docker.${type}/1.0`] } },
  });
  const ManagedPlugins = [
    plugin("loki:latest", "logdriver"),
    plugin("nfs:1", "volumedriver"),
    plugin("off:1", "volumedriver", false),
    plugin("weave:1", "networkdriver"),
  ];
  const plugins = enginePlugins({ ServerVersion: "29", Plugins: { Volume: ["local", "nfs:1"] }, ManagedPlugins });
  t.deepEqual(
    plugins.map(({ type, name }) => `${type} ${name}`),
    ["Volume local", "Volume nfs:1", "Log loki:latest"],
  );
});

test("the next agent knows the labels and resources before the engine has answered", (t) => {
  const runDir = temporaryDirectory(t);
  const GenericResources = [{ DiscreteResourceSpec: { Kind: "slots", Value: 2 } }];
  const first = new DeclaredFacts(runDir, (line) => t.fail(line));
  first.observe({ ServerVersion: "29", Labels: ["disk=ssd"], GenericResources });
  t.deepEqual([first.last.labels, first.last.generic.length], [{ disk: "ssd" }, 1]);
  t.deepEqual(new DeclaredFacts(runDir, (line) => t.fail(line)).last, first.last);
});
