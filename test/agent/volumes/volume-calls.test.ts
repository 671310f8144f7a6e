/** Tests which volumes the managers can create on a node with --no-host-access. */
import { Readable } from "node:stream";
import { status } from "@grpc/grpc-js";
import test from "ava";
import { volumeAccess } from "../../../src/agent/volumes/volume-calls.js";
import { VolumeAccessService } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { BedNode } from "./transfer-bed.js";

test("with --no-host-access only plain volumes are created, and none with a misplaced label", async (t) => {
  const node = new BedNode(t);
  const { path, requestSerialize, requestDeserialize } = VolumeAccessService.create;
  const handler = volumeAccess(node.volumes, true).find((one) => one.path === path)!;
  const create = (name: string, fields: object = {}) => {
    const request = requestSerialize({ ...requestDeserialize(Buffer.alloc(0)), name, ...fields });
    return handler.serve({
      requests: Readable.from([request]),
      send: async () => {},
      over: new AbortController().signal,
    });
  };
  for (const fields of [{ driver: "plugin" }, { options: { type: "none", o: "bind", device: node.stateDir } }])
    await t.throwsAsync(create("data-refused", fields), {
      code: status.FAILED_PRECONDITION,
      message: /--no-host-access/,
    });
  await t.throwsAsync(create("data-labelled", { labels: { "tswarm.backup.schedule": "@daily" } }), {
    code: status.INVALID_ARGUMENT,
    message: /has no effect on a volume; set it on the service/,
  });
  await create("data-plain");
  t.deepEqual(await node.namesLike("data-"), ["data-plain"]);
});
