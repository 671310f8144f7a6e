import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { ChannelCredentials, status } from "@grpc/grpc-js";
import test from "ava";
import { LocalManagerService } from "../../src/api/generated/tswarm/v1/manager.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";

test("a call that gets no response names its timeout, and none of the library's steps", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.teardown(() => server.close());
  await once(server, "listening");
  const client = openChannel(
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
    ChannelCredentials.createInsecure(),
  );
  t.teardown(() => client.close());

  const error = await t.throwsAsync(callUnary(client, LocalManagerService.status, {}, { timeoutMs: 200 }));

  const details = "Deadline exceeded: no response within 0.2 s";
  t.like(error, { code: status.DEADLINE_EXCEEDED, details, message: `4 DEADLINE_EXCEEDED: ${details}` });
});
