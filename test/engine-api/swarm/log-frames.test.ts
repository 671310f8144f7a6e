/** Tests log lines in the multiplexed stream format of the Engine API. */
import test from "ava";
import { LogMessage } from "../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import { failureFrame, linesOf } from "../../../src/engine-api/swarm/log-frames.js";

const line = (text: string, stream = 1) =>
  LogMessage.fromPartial({
    data: Buffer.from(text),
    stream,
    timestamp: { seconds: 1_700_000_000, nanos: 5_000_000 },
    context: { nodeId: "n1", serviceId: "s1", taskId: "t1" },
    attrs: [{ key: "tag", value: "a,b=c" }],
  });

/** Reads frames as docker does. */
function framesOf(bytes: Buffer): readonly (readonly [stream: number, text: string])[] {
  const frames: [number, string][] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 8 + bytes.readUInt32BE(at + 4);
    frames.push([bytes[at]!, bytes.toString("utf8", at + 8, end)]);
    at = end;
  }
  return frames;
}

const PLAIN = { hasTimes: false, hasDetails: false, isRaw: false };

test("each line is a frame that names its stream, and ends with a line break", (t) => {
  t.deepEqual(framesOf(linesOf([line("one\n"), line("two", 2), line("", 1)], PLAIN)), [
    [1, "one\n"],
    [2, "two\n"],
    [1, "\n"],
  ]);
});

test("times have a fixed length, and details say where a line comes from", (t) => {
  const [[, text] = []] = framesOf(linesOf([line("one\n")], { ...PLAIN, hasTimes: true, hasDetails: true }));
  t.is(
    text,
    "2023-11-14T22:13:20.005000000Z com.docker.swarm.node.id=n1,com.docker.swarm.service.id=s1,com.docker.swarm.task.id=t1,tag=a%2Cb%3Dc one\n",
  );
});

test("a terminal's output has no frames", (t) => {
  t.is(linesOf([line("one\n"), line("two\n", 2)], { ...PLAIN, isRaw: true }).toString(), "one\ntwo\n");
});

test("a failure is a frame at which clients stop", (t) => {
  t.deepEqual(framesOf(failureFrame("no leader")), [[3, "Error grabbing logs: no leader\n"]]);
});
