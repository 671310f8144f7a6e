/** Variables from secrets, from the flags of tsctl to what a manager accepts. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService, CreateSecretRequest } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { SecretReference } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { draftService } from "../../../src/cli/service/spec/create.js";
import { readServiceUpdate } from "../../../src/cli/service/spec/update.js";
import { checkPromotion, dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { stepTask } from "../../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../../src/manager/features.js";
import { restoreRuntime, shownContainer } from "../../../src/model/process/process-container.js";
import { secretVariablesOf, variableLabels, variableValue } from "../../../src/model/secrets/secret-variables.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { outcomeOf, placeAll, ready, stateOf, tasks } from "../scheduler/sample-cluster.js";
import { TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

type Flags = Readonly<Record<string, unknown>>;

const RUNTIMES = { container: { image: "a" }, process: {} };
const draft = (flags: Flags): ServiceSpec => draftService({ name: "web", replicas: "0", ...flags }, ["run"], {}).spec;
const updated = (spec: ServiceSpec, flags: Flags): ServiceSpec => readServiceUpdate(flags, [], {}).apply(spec);

test("a value is the secret without the line breaks at its end", (t) => {
  for (const [data, value] of [
    ["a", "a"],
    ["a\n", "a"],
    ["a\r\n\r\n", "a"],
    [" a\nb \n", " a\nb "],
    ["\n", ""],
  ] as const) {
    t.is(variableValue(Buffer.from(data)), value);
  }
});

test("docker keeps the variables of a process, and adds one by the label", (t) => {
  const task = updated(draft({ secretEnv: ["A=a"] }), { envAdd: ["Z=1"] }).task!;
  const sent = (labels: Record<string, string>) =>
    restoreRuntime({ ...task, runtime: { $case: "container", value: { ...shownContainer(task)!, labels } } }, task);
  t.deepEqual(sent({}), task);
  t.deepEqual(secretVariablesOf(sent(variableLabels({ B: "b" }))), { A: "a", B: "b" });
});

test("a task with a variable from a secret avoids Docker's nodes", (t) => {
  const engine = (labels: object, engineVersion = "") => ({ description: { engine: { labels, engineVersion } } });
  const nodes = [ready("new", engine(AGENT_LABELS)), ready("docker", engine({}, "28.5.2"))];
  const labels = { "com.tswarm.secret-env.PASSWORD": "password" };
  const task = { spec: { runtime: { $case: "container" as const, value: { labels } } } };
  t.deepEqual(outcomeOf(placeAll(stateOf(nodes, []), tasks(3, task), {})).counts, { new: 3 });
  t.regex(
    outcomeOf(placeAll(stateOf([nodes[1]!], []), tasks(1, task), {})).reasons[0]!,
    /Docker does not support a variable from a secret/,
  );
});

for (const [runtime, base] of Object.entries(RUNTIMES)) {
  test(`flags add and remove the variables of a ${runtime}, and a step has those that it does not set`, (t) => {
    const spec = draft({ ...base, secretEnv: ["A=a", "B=b"] });
    t.deepEqual(secretVariablesOf(updated(spec, { secretEnvAdd: ["C=c"], secretEnvRm: ["A"] }).task), {
      B: "b",
      C: "c",
    });
    t.throws(() => updated(spec, { secretEnvRm: ["C"] }), { message: /has no secret for the variable C$/ });
    t.throws(() => updated(spec, { secretEnvAdd: ["C"] }), { message: /"C" is not VARIABLE=SECRET/ });
    const step = stepTask({ ...Service.fromPartial({}), spec }, { command: ["x"], environment: { A: "own" } });
    t.deepEqual(secretVariablesOf(step), { B: "b" });
  });

  test(`a manager refuses a variable of a ${runtime} that can get no value`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    const contents = { good: "a\n", nul: "a\0", large: "a".repeat(65_537), binary: "\xff" };
    const secrets: SecretReference[] = [];
    for (const [name, text] of Object.entries(contents)) {
      const spec = { annotations: { name: `shop_${name}` }, data: Buffer.from(text, "latin1") };
      const { secret } = await cluster.call(ControlService.createSecret, CreateSecretRequest.fromPartial({ spec }));
      const target = { $case: "file" as const, value: { name, uid: "0", gid: "0", mode: 0o444 } };
      secrets.push(SecretReference.fromPartial({ secretId: secret!.id, secretName: `shop_${name}`, target }));
    }
    const create = (flags: Flags) =>
      cluster.createService(
        readServiceUpdate({}, [], {}).apply(draft({ ...base, ...flags }), { files: { secrets, configs: [] } }),
      );
    for (const [flags, message] of [
      [{ secretEnv: ["A=other"] }, /needs the secret "other", .* or name one of good, nul, large, binary$/],
      [{ secretEnv: ["A=good"], env: ["A=1"] }, /^variable A has both a secret and a value/],
      [{ secretEnv: ["1A=good"] }, /^"1A" is not the name of a variable/],
      [{ secretEnv: ["A=nul"] }, /secret shop_nul, which contains a NUL byte/],
      [{ secretEnv: ["A=large"] }, /is larger than 64 KiB/],
      [{ secretEnv: ["A=binary"] }, /is not UTF-8 text/],
      [{ label: ["com.tswarm.secret-env.A=good"] }, /has no effect on a service; set it on the container/],
      [{ label: ["tswarm.secret_env.A=good"] }, /is unknown/],
    ] as const) {
      await refusedAs(t, create(flags), status.INVALID_ARGUMENT, message);
    }
    const service = await create({ secretEnv: ["A=good", "B=shop_good", "C=/run/secrets/good"] });
    const limits = dockerLimitsOf(service, FEATURES).filter(({ what }) => what === "a variable from a secret");
    t.deepEqual(
      limits.map(({ isHarmless }) => isHarmless),
      [false],
    );
    const docker = Node.fromPartial({ description: { hostname: "dock", engine: { engineVersion: "28.5.2" } } });
    t.throws(() => cluster.manager.store.view((read) => checkPromotion(read, docker, FEATURES)), {
      message: /cannot be a manager while service web uses (a variable from a secret|the process runtime)/,
    });
  });
}
