/** Follows `post_start` and `pre_stop` from a Compose file to the nodes that may run them, and to what clients show. */
import test from "ava";
import { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { stepTask } from "../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../src/manager/features.js";
import { neededPlugins } from "../../src/manager/scheduler/plugins.js";
import { whyNotOnDocker } from "../../src/model/docker/docker-limits.js";
import { specChanges } from "../../src/model/history/spec-changes.js";
import { HookError, hasHooks, hooksOf, hookText, readHooks } from "../../src/model/hooks/lifecycle-hooks.js";
import { drainAllowanceMs } from "../../src/model/network/service-traffic.js";
import { hostAccessOf } from "../../src/model/privileges/host-access.js";
import { withoutValues } from "../../src/model/secrets/hidden-values.js";
import { viewerTask } from "../../src/model/secrets/viewer-forms.js";
import { ignoredKeys } from "../../src/stacks/deploy/ignored-keys.js";
import { deployed, EMPTY, shop } from "./deploy/shop.js";

const RUNTIMES = { container: "image: a", process: "x-tswarm-process: true, command: a" };
const stackOf = (keys: string, runtime = RUNTIMES.container) => shop(`services: { web: { ${runtime}, ${keys} } }`);
const specOf = (keys: string, runtime?: string) => stackOf(keys, runtime).services[0]!.spec;
const taskOf = (keys: string, runtime?: string): Task => ({
  ...Task.fromPartial({}),
  spec: specOf(keys, runtime).task,
});
const WHOLE = `pre_stop: [{ command: "a '{{b}}'", user: root, working_dir: /srv, environment: [TOKEN=hunter2] }]`;

for (const [name, runtime] of Object.entries(RUNTIMES)) {
  test(`the hooks of a ${name} need a node that runs them, and their environment is not shown`, (t) => {
    t.deepEqual(stackOf(WHOLE, runtime).warnings, []);
    const spec = specOf(WHOLE, runtime);
    const task = taskOf(WHOLE, runtime);
    t.deepEqual(hooksOf(spec.task, "pre_stop"), [
      { command: ["a", "{{b}}"], user: "root", working_dir: "/srv", environment: { TOKEN: "hunter2" } },
    ]);
    t.notRegex(hookText(spec.task, "pre_stop")!, /\{\{/, "no template begins");
    t.truthy(whyNotOnDocker(spec.task, []));
    t.is(drainAllowanceMs(task), 10_000, "managers wait for the hooks");
    t.false(hasHooks(stepTask({ ...Service.fromPartial({}), spec }, { command: ["migrate"] })));
    t.notRegex(hookText(viewerTask(task).spec, "pre_stop")!, /hunter2/);
    t.is(withoutValues("wrong token hunter2", spec.task), "wrong token (hidden)");
    t.like(specChanges(specOf("pre_stop: []", runtime), spec), [{ hidden: true, after: "" }]);
  });
}

test("a privileged hook needs what a privileged container needs", (t) => {
  const keys = "post_start: [{ command: a, privileged: true }]";
  t.is(hostAccessOf(taskOf(WHOLE)), undefined);
  t.is(hostAccessOf(taskOf(keys)), "privileged containers");
  t.true(neededPlugins(taskOf(keys), FEATURES).some(({ type, name }) => type === "Privilege" && name === "privileged"));
  t.deepEqual(stackOf(keys).services[0]!.rightsKeys, ["privileged"]);
  t.regex(stackOf(keys, RUNTIMES.process).warnings.join(), /privileged: the key is only for containers/);
});

for (const [before, after, ignored] of [
  ["", "post_start: [{ command: a }], pre_stop: [{ command: b }]", "post_start,pre_stop"],
  ["", "pre_stop: [{ comand: b }]", "pre_stop"],
  ["", "pre_stop: []", ""],
  ["pre_stop: [{ command: a }]", "post_start: [{ command: a }], pre_stop: [{ command: b }]", ""],
] as const) {
  test(`from "${before}" to "${after}", "${ignored}" stays ignored`, (t) => {
    const keysOf = (live: typeof EMPTY) => ignoredKeys(stackOf(after), live, () => false).map(({ key }) => key);
    t.is(keysOf(deployed(stackOf(before))).join(), ignored);
    t.deepEqual(keysOf(EMPTY), []);
  });
}

for (const [keys, reason] of [
  ["pre_stop: a", /pre_stop: must be a list/],
  ["pre_stop: [a]", /pre_stop\[0\]: a hook must be a mapping/],
  ["pre_stop: [{ comand: a }]", /did you mean command\?/],
  ["post_start: [{ command: a }, { user: a }]", /post_start: hook 2: it needs a command/],
  ["pre_stop: [{ command: a, working_dir: srv }]", /working_dir must be an absolute path/],
  ["pre_stop: [{ command: a }], labels: [com.tswarm.pre-stop=b]", /also defines hooks/],
] as const) {
  test(`${keys} is refused for a new service`, (t) => {
    t.regex(stackOf(keys).services[0]!.newKeys![0]!.refusal!, reason);
  });
}

test("a label is a command or a list of hooks", (t) => {
  t.deepEqual(readHooks("sh -c 'a b'"), [{ command: ["sh", "-c", "a b"] }]);
  t.deepEqual(readHooks(" "), []);
  for (const [text, message] of [
    ["[{", /not a JSON list/],
    ['{"command": "a"}', /not a JSON list/],
    ['[{"command": "a", "image": "b"}]', /"image" is unknown/],
    ['[{"command": ["a\\u0000"]}]', /NUL/],
    [JSON.stringify(Array(17).fill({ command: "a" })), /at most 16/],
  ] as const) {
    t.throws(() => readHooks(text), { instanceOf: HookError, message });
  }
});
