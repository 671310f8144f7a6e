/** Follows the labels for unhealthy tasks and primaries from a Compose file to the manager's checks, and to the nodes that may apply them. */
import test from "ava";
import { Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { checkServiceSpec } from "../../src/manager/control/validation/service-spec.js";
import { checkPromotion } from "../../src/manager/docker-guards/feature-use.js";
import { stepTask } from "../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../src/manager/features.js";
import { serviceLimits } from "../../src/model/docker/docker-limits.js";
import { primaryCheckOf, usesReadiness } from "../../src/model/readiness/readiness-checks.js";
import { specWarnings } from "../../src/model/spec-warnings.js";
import { processService, TestCluster } from "../manager/test-cluster.js";
import { shop } from "./deploy/shop.js";

const CHECK = "com.tswarm.primary-check";
const KEEP = { "com.tswarm.on-unhealthy": "no-traffic" };
const CONTAINER = { image: "a" };
const PROCESS = { "x-tswarm-process": true, command: "a" };

function specOf(labels: Readonly<Record<string, string>>, keys: object = CONTAINER) {
  return shop(JSON.stringify({ services: { db: { ...keys, labels } } })).services[0]!.spec;
}

for (const [name, keys] of Object.entries({ container: CONTAINER, process: PROCESS })) {
  for (const labels of [KEEP, { [CHECK]: "is-primary" }]) {
    test(`${Object.keys(labels)} of a ${name} is kept from Docker, and its steps do not have it`, (t) => {
      const spec = specOf(labels, keys);
      t.false(usesReadiness(stepTask({ ...Service.fromPartial({}), spec }, { command: ["migrate"] })));
      t.true(serviceLimits(specOf(labels)).some(({ what }) => what === `the label ${Object.keys(labels)}`));
    });
  }

  for (const [label, value, reason] of [
    ["com.tswarm.on-unhealthy", "keep", '"keep" is not restart or no-traffic'],
    [CHECK, " ", "the value has no command"],
    [CHECK, "[]", "the value has no command"],
    [CHECK, '["a", 1]', "the list must have only strings"],
    [CHECK, '[ "a", "b"', "the value is not valid JSON"],
    [CHECK, "['a']", "the value is not valid JSON"],
    [CHECK, '["CMD", "a"]', "the command must not begin with CMD"],
    [`${CHECK}.interval`, "1", '"1" is not a duration from 100ms to 1h'],
    [`${CHECK}.timeout`, "10ms", '"10ms" is not a duration from 100ms to 1h'],
    [`${CHECK}.single`, "yes", '"yes" is not true or false'],
    [`${CHECK}.retries`, "0", '"0" is not a number from 1 to 999'],
  ] as const) {
    test(`${label}=${value} of a ${name} is refused, unless the service has it already`, (t) => {
      const spec = specOf({ [label]: value }, keys);
      const { message } = t.throws(() => checkServiceSpec(spec, [], undefined, FEATURES));
      t.true(message.includes(`label ${label}: ${reason}`), message);
      t.notThrows(() => checkServiceSpec(spec, [], spec, FEATURES));
    });
  }
}

test("a primary check is a list of words or a shell line, which may begin with a bracket", (t) => {
  const checkOf = (text: string, more = {}) => primaryCheckOf(specOf({ [CHECK]: text, ...more }).task);
  t.deepEqual(checkOf('["a", "b c"]'), { command: ["a", "b c"], intervalMs: 1000, timeoutMs: 3000, retries: 3 });
  for (const line of ["true", "[ -e /a ]", '[ "`cat /role`" = primary ]', "[[ -e /a ]]"]) {
    t.deepEqual(checkOf(line)?.command, ["/bin/sh", "-c", line]);
  }
  const times = { [`${CHECK}.interval`]: "500ms", [`${CHECK}.timeout`]: "1m", [`${CHECK}.retries`]: "1" };
  t.like(checkOf("a", times), { intervalMs: 500, timeoutMs: 60_000, retries: 1 });
});

const JOB = { ...CONTAINER, deploy: { mode: "replicated-job" } };
for (const [title, labels, keys, warning] of [
  ["the check of an image", { ...KEEP, [CHECK]: "a" }, CONTAINER, /^$/],
  ["a disabled health check", KEEP, { ...CONTAINER, healthcheck: { disable: true } }, /no effect without a health/],
  ["a process without a health check", KEEP, PROCESS, /no effect without a health check/],
  ["an unhealthy job", KEEP, JOB, /of no use for a job/],
  ["the primary of a job", { [CHECK]: "a" }, JOB, /no use for a job/],
  ["times without a check", { [`${CHECK}.retries`]: "2" }, CONTAINER, /retries has no effect without the label/],
] as const) {
  test(`the warning about ${title}`, (t) => {
    t.regex(specWarnings(undefined, specOf(labels, keys)).join(), warning);
  });
}

test("a Docker node is not promoted while a service has a primary check", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const container = { image: `db@sha256:${"0".repeat(64)}`, labels: { [CHECK]: "a" } };
  await cluster.createService(processService("db", 0, { task: { runtime: { $case: "container", value: container } } }));
  const docker = Node.fromPartial({ description: { hostname: "dock", engine: { engineVersion: "28.5.2" } } });
  t.throws(() => cluster.manager.store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /cannot be a manager while service db uses the label com.tswarm.primary-check/,
  });
});
