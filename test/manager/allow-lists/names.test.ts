import test from "ava";
import { OneOffTasksService } from "../../../src/api/generated/tswarm/v1/one_off.js";
import { dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { storedList } from "../../../src/model/network/allow-list-labels.js";
import { readAllowList } from "../../../src/model/network/allow-lists.js";
import { TestCluster } from "../test-cluster.js";
import { database, LONG, TO } from "./bed.js";

const SETTING = "the use of host names or host-gateway in the label tswarm.allow-to";
const LISTS = { "a name": "api.example:443", "host-gateway": "host-gateway", "a long list": `${LONG},*.example.org` };

for (const [title, list] of Object.entries(LISTS)) {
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
  for (const text of [storedList(LISTS["a long list"]), "see-service-for-names"])
    t.like(readAllowList(TO, text).entries, [{ addresses: "none" }], text);
});

test("Docker lacks names", (t) => {
  const named = database({ [TO]: "api.example:443" });
  t.true(dockerLimitsOf({ spec: named }, FEATURES).some(({ what, isHarmless }) => what === SETTING && !isHarmless));
});
