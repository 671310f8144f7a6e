/** Tests what the plan of a rollback says about data, ports and routes. */
import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceRollback_Action as Action } from "../../../src/api/generated/tswarm/v1/releases.js";
import { dataLines, rollbackWarnings } from "../../../src/rollout/plan/rollback-text.js";
import { partName } from "../../../src/stacks/project/names.js";

const having = (key: string) =>
  Service.fromPartial({
    spec: {
      task: {
        runtime: { $case: "container", value: { secrets: [{ secretName: partName("shop", "./a", "a", key) }] } },
      },
    },
  });
const stepsTo = (key: string) => [
  { name: "shop_web", action: Action.UPDATE, live: having("2"), spec: having(key).spec, changes: [] },
];

test("a rollback promises unchanged volumes only if no file of the project goes back", (t) => {
  t.regex(dataLines({ steps: stepsTo("2") }).join(), /^Volumes and their data stay as they are/);
  t.regex(
    dataLines({ steps: stepsTo("1") }).join(),
    /^Project files that were copied into volumes are rolled back, unless/,
  );
  t.deepEqual(rollbackWarnings(stepsTo("1")), []);
});

const SITE = { "tswarm.http.host": "a.test", "tswarm.http.port": "80" };
const OPENS = "opens the port 8060/tcp again";

const RETURNS: readonly (readonly [labels: Record<string, string>, ...warnings: string[]])[] = [
  [{}, OPENS],
  [{ "tswarm.allow-from": "10.0.0.0/24" }, "publishes the port 8060/tcp again, only for the clients in its allow list"],
  [{ "tswarm.publish-on": "127.0.0.1:8060" }, "publishes the port 8060/tcp again, only on 127.0.0.1"],
  [{ "tswarm.publish-on": "0.0.0.0:8060" }, OPENS],
  [SITE, OPENS, "opens the route a.test/ again"],
  [
    { ...SITE, "tswarm.http.basic-auth": "secret:users" },
    OPENS,
    "serves the route a.test/ again, with its access rules",
  ],
];

for (const [labels, ...warnings] of RETURNS) {
  test(`with the labels ${JSON.stringify(labels)}, a rollback says that it opens only what is open`, (t) => {
    const endpoint = { ports: [{ publishedPort: 8060, targetPort: 80 }] };
    const { spec } = Service.fromPartial({ spec: { annotations: { labels }, endpoint } });
    t.deepEqual(
      rollbackWarnings([{ name: "web", action: Action.CREATE, live: undefined, spec, changes: [] }]),
      warnings.map((text) => `service web ${text}`),
    );
  });
}
