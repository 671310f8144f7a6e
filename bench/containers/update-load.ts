/** Updates an image while clients send requests continuously, to the published port of every host and to the service's virtual address. */
import { RequestStream } from "../../scripts/demo/request-stream.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import type { Operator } from "../../scripts/fabric/operator.js";
import {
  PortConfig_PublishMode as PublishMode,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { Figure } from "../table.js";

const REQUESTS = 50_000;
const REPLICAS = 3;
const PORT = 8080;
const IMAGES = ["served:1", "served:2"];
const SERVER = "mkdir -p /www; hostname >/www/index.html; exec httpd -f -p 80 -h /www";

export async function updateUnderLoad(cluster: Cluster, operator: Operator): Promise<readonly Figure[]> {
  await cluster.engines.load(makeImage({ tags: IMAGES, config: { Cmd: ["sh", "-c", SERVER] } }));
  const network = cluster.control(["network", "create", "load"]).trim();
  const replicated = { mode: { $case: "replicated", value: { replicas: REPLICAS } } } as const;
  const one = { mode: { $case: "replicated", value: { replicas: 1 } } } as const;
  const task = { networks: [{ target: network }] };
  const ports = [{ targetPort: 80, publishedPort: PORT, publishMode: PublishMode.INGRESS }];
  const { id } = await operator.create("served", { image: IMAGES[0]! }, { ...replicated, task, endpoint: { ports } });
  const caller = await operator.create("caller", { image: IMAGES[0]!, args: ["sleep", "1000000"] }, { ...one, task });
  await operator.untilRunning(id, REPLICAS);
  await operator.untilRunning(caller.id, 1);

  const byPort = cluster.hosts.map(
    ({ address }, at) => new RequestStream(cluster, `client${at + 1}`, `http://${address}:${PORT}/`, 0),
  );
  const [callerTask] = await operator.tasks(caller.id);
  const place = cluster.hosts.find(({ name }) => cluster.nodeId(name) === callerTask!.nodeId)!.name;
  const address = (await operator.service(id)).endpoint!.virtualIps.at(-1)!.addr.split("/")[0]!;
  const { pid } = callerTask!.status!.runtimeStatus!.value;
  const byAddress = new RequestStream(cluster, place, `http://${address}/`, 0, [
    "nsenter",
    `--net=/proc/${pid}/ns/net`,
  ]);
  const streams = [...byPort, byAddress];
  const count = () => streams.reduce((sum, { results }) => sum + results.length, 0);

  let updates = 0;
  while (count() < REQUESTS) {
    await operator.release(id, { image: IMAGES[++updates % 2]! });
    await operator.untilUpdate(id, UpdateState.COMPLETED);
  }
  await Promise.all(streams.map((stream) => stream.stop()));
  const failed = (some: readonly RequestStream[]) => some.reduce((sum, stream) => sum + stream.failed.length, 0);
  const reasons = new Set(streams.flatMap((stream) => stream.failed.map(({ error }) => error)));
  if (reasons.size > 0) console.error(`failed: ${[...reasons].join(", ")}`);
  await operator.remove(id);
  await operator.remove(caller.id);
  return [
    { what: `requests while an image was updated ${updates} times, ${REPLICAS} replicas`, value: String(count()) },
    { what: "failed by the published port", value: String(failed(byPort)), beside: "target 0" },
    { what: "failed by the virtual address", value: String(failed([byAddress])), beside: "target 0" },
  ];
}
