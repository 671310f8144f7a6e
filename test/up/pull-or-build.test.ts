/** Tests whether a service with `image` and `build` is pulled or built. test/deployments has real registries. */
import test from "ava";
import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { CLUSTER_DOMAIN } from "../../src/model/images/cluster-images.js";
import { DEFAULTS_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { withContainer, withLabels } from "../../src/stacks/compose/meaning/changes.js";
import {
  builtDespitePolicy,
  chooseSources,
  type SourceFacts,
  withoutMarks,
  withSources,
} from "../../src/stacks/project/pull-or-build.js";
import { loadText } from "../stacks/load-text.js";

const ABSENT = { withoutDockerfile: ["web"] };
const ALWAYS = "image: me/app, pull_policy: always";

const CASES: readonly (readonly [keys: string, Partial<SourceFacts>, expected: RegExp, other?: string])[] = [
  ["image: me/app", {}, /^$/],
  ["image: me/app", { pull: "missing" }, /^$/],
  ["image: me/app", { pull: "always" }, /^pull: you gave --pull always/],
  ["image: me/app", ABSENT, /^pull: its Dockerfile/],
  ["pull_policy: always", ABSENT, /^$/],
  [ALWAYS, {}, /^pull: its pull_policy/],
  ["image: me/app, pull_policy: if_not_present", {}, /^pull/],
  ["image: 'localhost:5000/app', pull_policy: daily", {}, /^pull/],
  ["image: docker.io/library/app, pull_policy: always", {}, /^pull/],
  ["image: app, pull_policy: always", {}, /^build: .*an unrelated image/],
  ["image: app", ABSENT, /^build: .*an unrelated image/],
  ["image: me/app, pull_policy: never", {}, /^$/],
  ["image: me/app, pull_policy: never", ABSENT, /^build: .*forbids/],
  ["image: me/app, pull_policy: build", { pull: "always" }, /^build: .*forbids/],
  [ALWAYS, { builtSoFar: ["web"] }, /^build: it has been built so far/],
  [ALWAYS, { builtSoFar: ["web"], ...ABSENT }, /^pull: its Dockerfile/],
  [ALWAYS, { forcesBuild: true }, /^build: you gave --build/],
  [ALWAYS, { pull: "never" }, /^build: you gave --pull never/],
  [ALWAYS, {}, /^build: other has it/, "build: { additional_contexts: ['a=service:web'] }"],
  [ALWAYS, {}, /^pull/, "image: me/app, build: ."],
  [ALWAYS, {}, /^build: .*forbids/, "image: me/app, build: ., pull_policy: build"],
];

test("an image is pulled if its policy says so or its Dockerfile is absent, and its name is not a short one", (t) => {
  for (const [keys, facts, expected, other = "image: other"] of CASES) {
    const text = `services: { web: { build: ., ${keys} }, other: { ${other} } }`;
    const stack = loadText(text, { meaning: "compose", readsBuilds: true });
    const choices = chooseSources(stack, { pull: undefined, forcesBuild: false, withoutDockerfile: [], ...facts });
    t.regex(choices.map(({ source, reason }) => `${source}: ${reason}`).join(), expected, text);
    const isBuilt = withSources(stack, choices).services.some(({ build }) => build);
    t.is(isBuilt, choices[0]?.source !== "pull", text);
  }
});

test("what 0.6.0 has built in spite of a pull_policy goes on being built, also after an update", (t) => {
  const load = (keys: string) => loadText(`services: { web: { build: ., ${keys} } }`, { meaning: "compose" });
  const built = `${CLUSTER_DOMAIN}/me/app:latest`;
  const stack = load(ALWAYS);
  const web = stack.services[0]!;
  const marked = withLabels(web, { [DEFAULTS_LABEL]: "0.7" });
  const found = (deployed: typeof web, image = built) =>
    builtDespitePolicy(stack, [Service.fromPartial({ spec: withContainer(deployed, { image }).spec })]);
  t.deepEqual(found(web), ["web"]);
  t.deepEqual(found(withoutMarks({ ...stack, services: [marked] }, ["web"]).services[0]!), ["web"]);
  t.deepEqual(found(marked), []);
  t.deepEqual(found(web, "me/app:latest"), [], "it runs the registry's image");
  t.deepEqual(found(load("image: me/app").services[0]!), [], "the policy is new");
});
