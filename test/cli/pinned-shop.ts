/** Adds a database with a pinned volume to the fake cluster. */
import type { ExecutionContext } from "ava";
import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ListPinsResponse, VolumeMove } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { HOST1, HOST2, id, processService } from "./fixtures.js";
import type { Context } from "./shop.js";

const plain = processService("db", 1);
export const DB = Service.fromPartial({
  ...plain,
  spec: { ...plain.spec, task: { ...plain.spec!.task, placement: { constraints: ["node.labels.zone == A"] } } },
} as never);

/** The pin of the volume "rows" on host1, and its use by {@link DB}. */
export const PIN = { name: "rows", nodeId: HOST1.id, nodeName: "host1", hasData: true };
export const USE = { volume: "rows", serviceId: DB.id, serviceName: "db", isPinned: true };

export const MOVE = VolumeMove.fromPartial({
  id: id("move"),
  volumes: [{ name: "rows", oldCopyName: "rows.old", sizeBytes: 3 << 20 }],
  fromNodeId: HOST1.id,
  fromNodeName: "host1",
  toNodeId: HOST2.id,
  toNodeName: "host2",
  serviceIds: [DB.id],
});

/** Makes the fake manager a leader that knows pins. */
export function setPins(t: ExecutionContext<Context>, pins: Parameters<typeof ListPinsResponse.fromPartial>[0]): void {
  t.context.peer.overrides.set("listPins", () => ListPinsResponse.fromPartial(pins));
}
