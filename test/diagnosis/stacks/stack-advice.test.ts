/** Tests the advice for services of stacks, and which words mean a stack. */
import test from "ava";
import { ListDeploymentsResponse } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { stackTarget } from "../../../src/diagnosis/explain/find-target.js";
import { commandLine, scaleService, serviceLogs, updateService } from "../../../src/diagnosis/next-step.js";
import type { NextStep, Problem } from "../../../src/diagnosis/problem.js";
import { withCommands } from "../../../src/diagnosis/stacks/stack-advice.js";
import { gapsOf } from "../../../src/diagnosis/unanswered-sources.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { ALLOW_LABEL } from "../../../src/model/rehearsal.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { node, service } from "../sample-cluster.js";

const member = (name: string) =>
  service(name, {}, { spec: { annotations: { name, labels: { [STACK_LABEL]: name.split("_")[0]! } } } });
const services = [...["shop_web", "shop_db", "wiki_web", "h1_web"].map(member), service("wiki")];
const wayBack = { release: 3, services: ["shop_web"], migrations: ["shop_migrate"] };
const deployments = ListDeploymentsResponse.fromPartial({ stacks: [{ stack: "shop", wayBack }] });
const SNAPSHOT = snapshotOf({ nodes: [node("h1")], services, deployments });
const DEPLOY = "tsctl stack deploy -c FILE shop";

const rollBack = (service: string): NextStep => ({ verb: "rollback", service });

const ADVICE: readonly (readonly [given: NextStep, note: RegExp, command?: string])[] = [
  [
    rollBack("shop_web"),
    /the program or its settings.*shop_migrate has run since release 3/,
    "tsctl stack rollback shop",
  ],
  [rollBack("shop_db"), /the program or its settings.*shop_migrate/, "tsctl service rollback shop_db"],
  [rollBack("wiki_web"), /the program or its settings before the next deployment of wiki$/],
  [rollBack("wiki"), /^$/],
  [updateService("shop_db", "--label-add", "a=0 3 * * *"), /set "a=0 3 \* \* \*" in deploy.labels of db /, DEPLOY],
  [updateService("shop_web", "--http-port", "3000"), /set "tswarm.http.port=3000" in deploy.labels of web /, DEPLOY],
  [updateService("shop_web", "--limit-memory", "128M"), /deploy.resources.limits.memory of web in the Compose file/],
  [updateService("shop_web"), /^(?!.*Compose file)/],
  [updateService("shop_web", "--init"), /change init of web in the Compose file/],
  [updateService("shop_db", "--mount-add", "type=tmpfs,dst=/dev/shm"), /change shm_size, .* of db in the Compose file/],
  [
    updateService("shop_db", "--health-start-period", "5m"),
    /change healthcheck.start_period of db in the Compose file/,
  ],
  [scaleService("shop_db", 1), /deploy.replicas of db /, "tsctl service scale shop_db=1"],
  [updateService("shop_web", "--force"), /^$/, "tsctl service update --force shop_web"],
  [updateService("shop_web", "--label-add", `${ALLOW_LABEL}=id`), /^$/],
  [serviceLogs("shop_web"), /^$/],
];
for (const [given, note, command = commandLine(given)] of ADVICE) {
  test(`the advice "${commandLine(given)}" becomes "${command}"`, (t) => {
    const advised = withCommands(SNAPSHOT, [{ cause: "", command: given } as Problem]);
    t.is(advised[0]!.command, command);
    t.regex(advised[0]!.cause, note);
    t.deepEqual(withCommands(SNAPSHOT, advised), advised);
  });
}

test("the name of a service or a node keeps its meaning", (t) => {
  t.deepEqual(
    ["shop", "wiki", "h1", "other"].filter((word) => stackTarget(SNAPSHOT, word)),
    ["shop"],
  );
  t.truthy(stackTarget(SNAPSHOT, "wiki", "stack"));
  t.falsy(stackTarget(SNAPSHOT, "shop", "service"));
});

test("the page of a stack says when its deployments are unknown", (t) => {
  t.true(
    gapsOf(snapshotOf({ services }), 0, { kind: "stack", id: "shop" }).some(({ source }) => source === "deployments"),
  );
});

test("a stack with Compose's meaning is deployed with up", (t) => {
  const annotations = { name: "shop_web", labels: { [STACK_LABEL]: "shop", [MEANING_LABEL]: "compose" } };
  const snapshot = snapshotOf({ services: [service("shop_web", {}, { spec: { annotations } })] });
  const problem = { cause: "", command: updateService("shop_web", "--http-port", "80") } as Problem;
  t.is(withCommands(snapshot, [problem])[0]!.command, "tsctl up -p shop");
});
