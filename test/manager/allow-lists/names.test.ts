/** Tests how the managers keep host names and `host-gateway` from the nodes that would take their list for `none`. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { OneOffTasksService } from "../../../src/api/generated/tswarm/v1/one_off.js";
import { dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { evictionReason } from "../../../src/manager/task-rules/eviction.js";
import { storedList } from "../../../src/model/network/allow-list-labels.js";
import { readAllowList } from "../../../src/model/network/allow-lists.js";
import { refusedAs } from "../control/refused-as.js";
import { TestCluster } from "../test-cluster.js";
import { database, LONG, OF_THIS_RELEASE, report, storeUnchecked, TO, WITHOUT_NAMES } from "./bed.js";

const { FAILED_PRECONDITION } = status;
const SETTING = "the use of host names or host-gateway in the label tswarm.allow-to";
const LISTS = { "a name": "api.example:443", "host-gateway": "host-gateway", "a long list": `${LONG},*.example.org` };

for (const [title, list] of Object.entries(LISTS)) {
  test(`with ${title}, a task stays off a node of 0.6.0, and leaves one that goes back to it`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    await report(cluster, 1, WITHOUT_NAMES);
    const { id } = await cluster.createService(database({ [TO]: LONG }));
    await cluster.untilRunning(id, 1);
    const add = () => cluster.updateService(id, () => database({ [TO]: list }));
    await refusedAs(t, add(), FAILED_PRECONDITION, /node host1 runs a task of the service, .* for the entry "[*ah]/);
    await report(cluster, 1, OF_THIS_RELEASE);
    await add();
    await cluster.manager.idle();
    const [task] = cluster.running(id);
    await report(cluster, 1, WITHOUT_NAMES);
    await cluster.until("the next task waits", () =>
      cluster.tasks(id).some(({ status }) => /missing plugin/.test(status!.err)),
    );
    const evicted = cluster.tasks(id).find((one) => one.id === task!.id)!;
    t.is(evictionReason(evicted), `${SETTING} needs a newer tswarm on node host1`);
    await storeUnchecked(cluster, id, { [TO]: LONG });
    await cluster.pass(10_000);
    await cluster.untilRunning(id, 1);
  });

  test(`with ${title}, pre-start steps and one-off tasks need a node that enforces it`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    const { id } = await cluster.createService(database({ "tswarm.pre-start": "/bin/true", [TO]: list }));
    await cluster.until("the step runs", () => cluster.agents[0]!.tasks.size === 1);
    const stream = cluster.connect(t).stream(OneOffTasksService.hold, { serviceId: id, skipsEntrypoint: false });
    await stream[Symbol.asyncIterator]().next();
    const tasks = cluster.manager.store.view((read) => read.all("task")).filter(({ serviceId }) => serviceId !== id);
    t.deepEqual(
      tasks.map((task) => FEATURES.neededBy(task).some(({ name }) => name === "allow-lists")),
      [true, true],
    );
  });
}

test("what a stored task has in the place of a long list allows nothing", (t) => {
  t.like(readAllowList(TO, storedList(LISTS["a long list"])).entries, [{ addresses: "none" }]);
});

test("Docker lacks names", (t) => {
  const named = database({ [TO]: "api.example:443" });
  t.true(dockerLimitsOf({ spec: named }, FEATURES).some(({ what, isHarmless }) => what === SETTING && !isHarmless));
});
