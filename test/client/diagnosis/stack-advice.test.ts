/** Tests the advice for services of stacks, and which words mean a stack. */
import test from "ava";
import { ListDeploymentsResponse } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { snapshotOf } from "../../../src/client/cluster-snapshot.js";
import { stackTarget } from "../../../src/client/diagnosis/find-target.js";
import { gapsOf } from "../../../src/client/diagnosis/gaps.js";
import type { Problem } from "../../../src/client/diagnosis/problem.js";
import { withStackAdvice } from "../../../src/client/diagnosis/stack-advice.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { ALLOW_LABEL } from "../../../src/model/rehearsal.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { node, service } from "./sample-cluster.js";

const member = (name: string) =>
  service(name, {}, { spec: { annotations: { name, labels: { [STACK_LABEL]: name.split("_")[0]! } } } });
const services = [...["shop_web", "shop_db", "wiki_web", "h1_web"].map(member), service("wiki")];
const wayBack = { release: 3, services: ["shop_web"], migrations: ["shop_migrate"] };
const deployments = ListDeploymentsResponse.fromPartial({ stacks: [{ stack: "shop", wayBack }] });
const SNAPSHOT = snapshotOf({ nodes: [node("h1")], services, deployments });
const DEPLOY = "tsctl stack deploy -c FILE shop";

const ADVICE: readonly (readonly [given: string, note: RegExp, command?: string])[] = [
  ["rollback shop_web", /Compose file.*shop_migrate has run since release 3/, "tsctl stack rollback shop"],
  ["rollback shop_db", /Compose file.*shop_migrate/],
  ["rollback wiki_web", /Compose file of wiki before its next deployment$/],
  ["rollback wiki", /^$/],
  ["update --label-add 'a=0 3 * * *' shop_db", /set "a=0 3 \* \* \*" in deploy.labels of db /, DEPLOY],
  ["update --http-port 3000 shop_web", /set "tswarm.http.port=3000" in deploy.labels of web /, DEPLOY],
  ["update --limit-memory 128M shop_web", /deploy.resources.limits.memory of web in the Compose file/],
  ["update --init shop_web", /change init of web in the Compose file/],
  [
    "update --mount-add type=tmpfs,dst=/dev/shm,tmpfs-size=128M shop_db",
    /change shm_size, .* of db in the Compose file/,
  ],
  ["update --health-start-period 5m shop_db", /change healthcheck.start_period of db in the Compose file/],
  ["scale shop_db=1", /deploy.replicas of db /],
  ["update --force shop_web", /^$/],
  [`update --label-add ${ALLOW_LABEL}=id shop_web`, /^$/],
  ["logs shop_web", /^$/],
];
for (const [given, note, command = `tsctl service ${given}`] of ADVICE) {
  test(`the advice "service ${given}" becomes "${command}"`, (t) => {
    const advised = withStackAdvice(SNAPSHOT, [{ cause: "", command: `tsctl service ${given}` } as Problem]);
    t.is(advised[0]!.command, command);
    t.regex(advised[0]!.cause, note);
    t.deepEqual(withStackAdvice(SNAPSHOT, advised), advised);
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
  const problem = { cause: "", command: "tsctl service update --http-port 80 shop_web" } as Problem;
  t.is(withStackAdvice(snapshot, [problem])[0]!.command, "tsctl up -p shop");
});
