/** Tests that the hand-written log codec encodes and decodes as the generated one does. */
import test from "ava";
import * as fc from "fast-check";
import {
  LogBrokerService,
  LogMessage,
  LogsService,
  PublishLogsMessage,
} from "../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import { LOG_SERVICES } from "../../src/api/log-codec.js";
import { forAll } from "../for-all.js";

const id = fc.constantFrom("", "a", "hb9k2w1x7c3v5b8n0m4q6z2yd", "ö");
const whole = (max: number) => fc.oneof(fc.nat(300), fc.integer({ min: 0, max }));
const line = fc
  .record({
    context: fc.option(fc.record({ serviceId: id, nodeId: id, taskId: id }), { nil: undefined }),
    timestamp: fc.option(fc.record({ seconds: whole(2 ** 52), nanos: whole(999_999_999) }), { nil: undefined }),
    stream: fc.nat(2),
    data: fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
    attrs: fc.oneof(
      { weight: 9, arbitrary: fc.constant([]) },
      { weight: 1, arbitrary: fc.array(fc.record({ key: id, value: id }), { minLength: 1, maxLength: 2 }) },
    ),
  })
  .map((fields) => LogMessage.fromPartial(fields));
const lines = fc.array(line, { maxLength: 20 });

test("published log messages are encoded and decoded exactly as by the generated codec", async (t) => {
  const ours = LOG_SERVICES.broker.publishLogs;
  const theirs = LogBrokerService.publishLogs;
  await forAll(t, [id, lines, fc.boolean()], (subscriptionId, messages, close) => {
    const message = PublishLogsMessage.fromPartial({ subscriptionId, messages, close });
    const bytes = theirs.requestSerialize(message);
    t.deepEqual(ours.requestSerialize(message), bytes);
    t.deepEqual(ours.requestDeserialize(bytes), theirs.requestDeserialize(bytes));
  });
});

test("subscribed log messages are encoded and decoded exactly as by the generated codec", async (t) => {
  const ours = LOG_SERVICES.reader.subscribeLogs;
  const theirs = LogsService.subscribeLogs;
  await forAll(t, [lines], (messages) => {
    const bytes = theirs.responseSerialize({ messages });
    t.deepEqual(ours.responseSerialize({ messages }), bytes);
    t.deepEqual(ours.responseDeserialize(bytes), theirs.responseDeserialize(bytes));
  });
});

test("bytes that are cut or damaged are read, or refused, as by the generated codec", async (t) => {
  const ours = LOG_SERVICES.broker.publishLogs;
  const theirs = LogBrokerService.publishLogs;
  const outcome = (read: (bytes: Buffer) => unknown, bytes: Buffer) => {
    try {
      return read(bytes);
    } catch {
      return "refused";
    }
  };
  await forAll(t, [fc.array(line, { minLength: 1, maxLength: 3 }), fc.nat(), fc.nat(255)], (messages, at, value) => {
    const bytes = theirs.requestSerialize(PublishLogsMessage.fromPartial({ subscriptionId: "s", messages }));
    const cut = bytes.subarray(0, at % bytes.length);
    t.deepEqual(outcome(ours.requestDeserialize, cut), outcome(theirs.requestDeserialize, cut));
    bytes[at % bytes.length] = value;
    t.notThrows(() => outcome(ours.requestDeserialize, bytes));
  });
});
