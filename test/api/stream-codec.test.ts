import test from "ava";
import { NODE_CALLS, TASK_ACCESS } from "../../src/api/access-services.js";
import { ExecInput, NodeCallsService, TaskAccessService } from "../../src/api/generated/tswarm/v1/access.js";

const SIZES = [0, 1, 127, 128, 16_383, 16_384, 65_536, 3_000_000];

test("streams are written and read as the generated codecs do, whatever their length", (t) => {
  const { exec } = TASK_ACCESS;
  const general = TaskAccessService.exec;
  const { answer } = NODE_CALLS;
  const node = NodeCallsService.answer;
  // Buffer.equals is the only fast way to compare large buffers.
  const same = (one: Buffer, other: Buffer) => t.true(one.equals(other));
  for (const size of SIZES) {
    const value = Buffer.alloc(size, "x7");
    const input: ExecInput = { nodeId: "", part: { $case: "data", value } };
    same(exec.requestSerialize(input), general.requestSerialize(input));
    const read = exec.requestDeserialize(general.requestSerialize(input));
    t.like(read, { nodeId: "", part: { $case: "data" } });
    same(read.part!.value as Buffer, value);
    for (const $case of ["stdout", "stderr"] as const) {
      const output = { part: { $case, value } };
      same(exec.responseSerialize(output), general.responseSerialize(output));
      const { part } = exec.responseDeserialize(general.responseSerialize(output));
      t.is(part!.$case, $case);
      same(part!.value as Buffer, value);
    }
    const message = { part: { $case: "message", value } } as const;
    same(answer.requestSerialize(message), node.requestSerialize(message));
    same(answer.responseSerialize(message), node.responseSerialize(message));
    same(answer.requestDeserialize(node.requestSerialize(message)).part!.value as Buffer, value);
    same(answer.responseDeserialize(node.responseSerialize(message)).part!.value as Buffer, value);
  }
});

test("messages without stream data fall back to the generated codec", (t) => {
  const { requestSerialize, requestDeserialize } = TASK_ACCESS.exec;
  const value = Buffer.from("some");
  const messages: ExecInput[] = [
    { nodeId: "node", part: { $case: "data", value } },
    { nodeId: "", part: { $case: "signal", value: "SIGINT" } },
    { nodeId: "", part: { $case: "dataEnd", value: {} } },
    { nodeId: "", part: undefined },
  ];
  for (const message of messages) t.deepEqual(requestDeserialize(requestSerialize(message)), message);
  const twice = Buffer.concat([requestSerialize(messages[0]!), ExecInput.encode(messages[1]!).finish()]);
  t.deepEqual(
    requestDeserialize(twice),
    TaskAccessService.exec.requestDeserialize(twice),
    "fields that follow each other",
  );
  t.throws(() => requestDeserialize(Buffer.from([0x1a, 5, 1])), { instanceOf: RangeError }, "cut short");
});
