/** Compares the JSON of every list with the manual. */
import { Cluster, Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { ListNotificationTargetsResponse } from "../../src/api/generated/tswarm/v1/notifications.js";
import { ListVariablesResponse } from "../../src/api/generated/tswarm/v1/project_variables.js";
import { ListSchedulesResponse } from "../../src/api/generated/tswarm/v1/schedules.js";
import { ListSilencesResponse } from "../../src/api/generated/tswarm/v1/silences.js";
import { withToken } from "../../src/model/labels/dashboard-tokens.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { overview, status } from "../diagnosis/sample-backups.js";
import { documentedKeys } from "./documentation.js";
import { json, test } from "./shop.js";

test("keys of JSON lists are those that the documentation promises", async (t) => {
  const { peer } = t.context;
  const web = peer.services.find((service) => service.spec?.annotations?.name === "web")!;
  web.spec!.annotations!.labels["com.docker.stack.namespace"] = "shop";
  t.teardown(() => delete web.spec!.annotations!.labels["com.docker.stack.namespace"]);
  const engine = { labels: AGENT_LABELS };
  peer.nodes = peer.nodes.map((node) => Node.fromPartial({ ...node, description: { ...node.description, engine } }));
  const labels = withToken({}, { name: "ops", hash: "sha256:0", role: "viewer", expiresMs: 0 });
  peer.clusters = peer.clusters.map((one) =>
    Cluster.fromPartial({ ...one, spec: { ...one.spec, annotations: { ...one.spec?.annotations, labels } } }),
  );
  const routes = [{ route: { host: "shop.test", path: "/", shares: [{ weight: 100 }] }, backends: [{}] }];
  const policies = [{ policy: { name: "staff", settings: { compress: "true" } } }];
  peer.overrides.set("getIngress", () => IngressStatus.fromPartial({ settings: {}, routes, policies }));
  t.teardown(() => peer.overrides.delete("getIngress"));
  peer.overrides.set("listSchedules", () => ListSchedulesResponse.fromPartial({ schedules: [{}] }));
  peer.overrides.set("getBackups", () => overview(status()));
  peer.overrides.set("listTargets", () => ListNotificationTargetsResponse.fromPartial({ targets: [{}] }));
  peer.overrides.set("listSilences", () => ListSilencesResponse.fromPartial({ silences: [{ scope: {} }] }));
  peer.overrides.set("listVariables", () => ListVariablesResponse.fromPartial({ projects: [{ variables: [{}] }] }));
  peer.overrides.set("listVolumes", () => ({ target: "s3", volumes: ["old"], problem: "" }));
  const names: Readonly<Record<string, string>> = {
    "service ps": "web",
    "stack ps": "shop",
    ps: "--project-name=shop",
    "env ls": "--project-name=shop",
  };
  for (const [list, keys] of documentedKeys()) {
    const args = [...list.split(" "), ...(names[list] === undefined ? [] : [names[list]])];
    const rows: object[] = await json(t, ...args, "--format", "json");
    t.true(rows.length > 0, list);
    for (const row of rows) t.deepEqual(Object.keys(row), keys, list);
  }
});
