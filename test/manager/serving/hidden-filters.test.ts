/** Tests that no label filter confirms a guess of a hidden value. */
import test from "ava";
import {
  ControlService,
  ListServicesRequest,
  ListTasksRequest,
} from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { PRE_START_LABEL } from "../../../src/model/hooks/pre-start.js";
import { callUnary } from "../../../src/rpc/client-call.js";
import { connectAs } from "../client-identity.js";
import { TestCluster } from "../test-cluster.js";

const SETTINGS = { timeoutMs: 120_000 };

for (const kind of ["reader", "limited", "client"] as const) {
  test(`a ${kind} certificate ${kind === "client" ? "can" : "cannot"} filter by a hidden value`, async (t) => {
    t.timeout(300_000);
    const client = await connectAs(t, await TestCluster.start(t, 0), kind);
    const lists = (labels: Readonly<Record<string, string>>): readonly (() => Promise<unknown>)[] => [
      () =>
        callUnary(
          client,
          ControlService.listServices,
          ListServicesRequest.fromPartial({ filters: { labels } }),
          SETTINGS,
        ),
      () =>
        callUnary(client, ControlService.listTasks, ListTasksRequest.fromPartial({ filters: { labels } }), SETTINGS),
    ];
    for (const list of lists({ [PRE_START_LABEL]: "", zone: "a" })) await t.notThrowsAsync(list);
    for (const list of lists({ [PRE_START_LABEL]: "guess" })) {
      if (kind === "client") await t.notThrowsAsync(list);
      else await t.throwsAsync(list, { message: /hidden from this client/ });
    }
  });
}
