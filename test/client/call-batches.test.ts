/** Tests calls that share a stream, with the real client and the manager's service. */
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Metadata, Server, type ServerUnaryCall, type sendUnaryData, status } from "@grpc/grpc-js";
import anyTest, { type TestFn } from "ava";
import {
  ControlService,
  type GetConfigRequest,
  GetConfigResponse,
} from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { CallBatchesService } from "../../src/api/generated/tswarm/v1/calls.js";
import { CallBatcher } from "../../src/client/rpc/call-batches.js";
import { Channel } from "../../src/client/rpc/channel.js";
import { CallFailure } from "../../src/client/rpc/errors.js";
import { callBatches, MAX_ACTIVE } from "../../src/manager/serving/call-batches.js";
import { localAdmission } from "../../src/rpc/admission.js";
import type { RawService } from "../../src/rpc/proxy/raw-service.js";
import { type CallContext, contextOf } from "../../src/rpc/server-call.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { serverCredentials } from "../../src/security/transport.js";
import { listen } from "../rpc/listen.js";

const test = anyTest as TestFn<{ directory: string; stop: (() => void)[] }>;
const { path: PATH } = ControlService.getConfig;
const TIMEOUT_MS = 60_000;

type GetConfig = (call: ServerUnaryCall<GetConfigRequest, GetConfigResponse>, answer: sendUnaryData<unknown>) => void;

test.beforeEach((t) => {
  t.context = { directory: mkdtempSync(join(tmpdir(), "tswarm-batches-")), stop: [] };
});
test.afterEach.always((t) => {
  for (const stop of t.context.stop ?? []) stop();
  rmSync(t.context.directory, { recursive: true, force: true });
});

interface Bed {
  readonly server: Server;
  readonly channel: Channel;
  readonly batcher: CallBatcher;
  get(configId: string, timeoutMs?: number): Promise<string>;
}

/** A manager's control socket with one method. */
async function bed(
  { directory, stop }: { readonly directory: string; readonly stop: (() => void)[] },
  getConfig: GetConfig,
): Promise<Bed> {
  const path = join(directory, "control.sock");
  const server = new Server({ interceptors: [localAdmission(path, () => undefined)] });
  const service: RawService = {
    definition: { getConfig: ControlService.getConfig },
    implementation: { getConfig: getConfig as never },
  };
  server.addService(service.definition, service.implementation);
  // Requests of batches are bytes, which a manager's own handlers decode.
  const decoding: GetConfig = (call, answer) => {
    call.request = ControlService.getConfig.requestDeserialize(call.request as unknown as Buffer);
    getConfig(call, answer);
  };
  const batched = { ...service, implementation: { getConfig: decoding as never } };
  server.addService(
    CallBatchesService,
    callBatches([batched], () => undefined),
  );
  const subject = { organizationalUnit: "test", commonName: "test", dnsNames: [] };
  const credentials = serverCredentials(selfSignedCertificate(subject, Date.now()));
  await listen(server, `unix:${path}`, credentials);
  const channel = new Channel({ kind: "unix", path });
  const batcher = new CallBatcher(channel);
  stop.push(() => {
    channel.close();
    server.forceShutdown();
  });
  return {
    server,
    channel,
    batcher,
    get: async (configId, timeoutMs = TIMEOUT_MS) => {
      const request = ControlService.getConfig.requestSerialize({ configId });
      const { message, trailers } = await batcher.call(PATH, request, timeoutMs);
      return `${GetConfigResponse.decode(message).config?.id} ${trailers["x-seen"]}`;
    },
  };
}

const config = (id: string) => GetConfigResponse.fromPartial({ config: { id } });

/** Answers with the id that was asked for, refuses "none", and never answers "never" and "last". */
const answering: GetConfig = ({ request }, answer) => {
  const { configId } = request;
  if (configId === "never" || configId === "last") return;
  const trailer = new Metadata();
  trailer.set("x-seen", `seen ${configId}`);
  if (configId === "none") answer({ code: status.NOT_FOUND, details: "no such thing: ✗" });
  else setTimeout(() => answer(null, config(configId), trailer), configId === "late" ? 50 : 0);
};

test("each call has its own answer or error", async (t) => {
  const { get } = await bed(t.context, answering);
  const ids = Array.from({ length: 300 }, (_, at) => `c${at}`);
  const refused = t.throwsAsync(get("none"), { instanceOf: CallFailure, message: "no such thing: ✗" });
  const answers = await Promise.all(["late", ...ids].map((id) => get(id)));
  t.deepEqual(
    answers,
    ["late", ...ids].map((id) => `${id} seen ${id}`),
  );
  t.is((await refused)?.code as unknown, status.NOT_FOUND);
});

test("handlers see the caller of the stream, and the method of the call", async (t) => {
  let context: CallContext | undefined;
  const { get } = await bed(t.context, (call, answer) => {
    context = contextOf(call);
    answer(null, config("one"));
  });
  await get("one");
  t.is(context?.path, PATH);
  t.true(context?.isLocal);
  t.is(context?.peer, join(t.context.directory, "control.sock"));
});

test("a method that cannot be batched is refused, and the others go on", async (t) => {
  const { batcher, get } = await bed(t.context, answering);
  const unknown = batcher.call(ControlService.getNode.path, Buffer.alloc(0), TIMEOUT_MS);
  const error = await t.throwsAsync(unknown, { instanceOf: CallFailure });
  t.is(error?.code, status.UNIMPLEMENTED);
  t.is(await get("one"), "one seen one");
});

test("a call that is not answered in time fails alone", async (t) => {
  const { get } = await bed(t.context, answering);
  // The connection takes its time limit from the first call.
  await get("one");
  const [late, one] = await Promise.allSettled([get("never", 100), get("late")]);
  t.is(((late as PromiseRejectedResult).reason as CallFailure).code, status.DEADLINE_EXCEEDED);
  t.is((one as PromiseFulfilledResult<string>).value, "late seen late");
});

test("calls fail when the manager goes away, and the next ones find it again", async (t) => {
  const seen = new EventEmitter();
  const { server, get } = await bed(t.context, (call, answer) => {
    answering(call, answer);
    if (call.request.configId === "last") seen.emit("last");
  });
  const arrived = once(seen, "last");
  const calls = [get("never"), get("last")];
  await arrived;
  server.forceShutdown();
  for (const ended of await Promise.allSettled(calls)) {
    t.is(((ended as PromiseRejectedResult).reason as CallFailure).code, status.UNAVAILABLE);
  }
  rmSync(join(t.context.directory, "control.sock"), { force: true });
  await t.throwsAsync(get("one"), { code: "ENOENT" });
  const next = await bed(t.context, answering);
  t.is(await next.get("one"), "one seen one");
  t.is(await get("one"), "one seen one");
});

test("a call beyond the limit is rejected at once, and the others are unaffected", async (t) => {
  let arrived = 0;
  const { get } = await bed(t.context, () => void arrived++);
  const calls = Array.from({ length: MAX_ACTIVE }, () => t.throwsAsync(get("never")));
  const error = await t.throwsAsync(get("one"), { instanceOf: CallFailure });
  t.is(error?.code, status.RESOURCE_EXHAUSTED);
  t.is(arrived, MAX_ACTIVE);
  for (const stop of t.context.stop) stop();
  await Promise.all(calls);
});

test("a handler learns that its caller has gone", async (t) => {
  const seen = new EventEmitter();
  const { get, channel } = await bed(t.context, (call) => {
    call.on("cancelled", () => seen.emit("cancelled"));
    seen.emit("asked");
  });
  const asked = once(seen, "asked");
  const cancelled = once(seen, "cancelled");
  const call = t.throwsAsync(get("one"));
  await asked;
  channel.close();
  await cancelled;
  await call;
});

test("an idle stream does not block the server's shutdown", async (t) => {
  const { server, get } = await bed(t.context, answering);
  await get("one");
  const error = await new Promise<Error | undefined>((resolve) => server.tryShutdown(resolve));
  t.is(error, undefined);
});
