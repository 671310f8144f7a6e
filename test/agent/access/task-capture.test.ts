/** Tests the node's side of `tsctl net capture` with real packets on the loopback of a task's sandbox. */
import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { PassThrough } from "node:stream";
import type { ExecutionContext } from "ava";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import { close, encodeSocketAddress, sendto } from "../../../native-bindings/libc.js";
import { createNamespace, inNamespace, removeNamespace } from "../../../netns/index.js";
import { boundDescriptor, connectTcp } from "../../../netns/sockets.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import { MAX_FILTER_PORTS } from "../../../src/agent/access/capture/filter.js";
import { taskCapture } from "../../../src/agent/access/capture/task-capture.js";
import type { TaskController } from "../../../src/agent/runtime/contract.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  CaptureBegin,
  CaptureInput,
  CaptureOutput,
  CaptureOutput_End as End,
} from "../../../src/api/generated/tswarm/v1/task_capture.js";
import { SANDBOX_OF_LABEL } from "../../../src/model/labels/task-label.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { tshark } from "../../tshark.js";

const ANY = { needs: [] } as const;
const HOST = { network: { spec: { annotations: { name: "host", labels: { [PREDEFINED_LABEL]: "true" } } } } };
const DELIVERY_LIMIT_MS = 30_000;
let sandboxes = 0;

/** Counts the ICMP messages of both families that the calling thread's namespace has received. */
function receivedIcmp(): number {
  const text = ["snmp", "snmp6"].map((file) => readFileSync(`/proc/thread-self/net/${file}`, "utf8")).join("");
  return [...text.matchAll(/^(?:Icmp: |Icmp6InMsgs\s+)(\d+)/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
}

function nodeWithTask(
  t: ExecutionContext,
  { onHost = false, noHostAccess = false, ports = [] as Partial<PortConfig>[] } = {},
) {
  const id = `${sandboxes++}x${process.pid}`.padEnd(25, "c");
  const task = Task.fromPartial({ id, nodeId: id, networks: onHost ? [HOST] : [], endpoint: { ports } });
  const sidecar = Task.fromPartial({ id: "sidecar", nodeId: id, annotations: { labels: { [SANDBOX_OF_LABEL]: id } } });
  const name = sandboxNamespace(id, id);
  const namespace = createNamespace(name);
  t.teardown(() => {
    namespace.close();
    removeNamespace(name);
  });
  const state = { isRunning: true };
  const controller = () => ({ isRunning: async () => state.isRunning }) as TaskController;
  const handler = taskCapture({
    tasks: () => [task, sidecar],
    controller,
    noHostAccess,
    managers: () => ["10.0.0.1:2377"],
  });

  /**
   * Nothing listens, so each datagram is followed by an ICMP error. A busy kernel delivers them later, so this blocks
   * until they have arrived. The capture gets no turn to read them meanwhile.
   */
  function udp(address: string, port: number, bytes = 1, count = 1): void {
    const from = { address: address.includes(":") ? "::1" : "127.0.0.1", port: 9 };
    const fd = inNamespace(namespace, () => boundDescriptor("udp", from));
    const to = encodeSocketAddress(ipToBytes(address), port);
    const wanted = inNamespace(namespace, receivedIcmp) + count;
    for (let sent = 0; sent < count; sent++) sendto(fd, Buffer.alloc(bytes), bytes, 0, to);
    close(fd);
    const endMs = performance.now() + DELIVERY_LIMIT_MS;
    while (inNamespace(namespace, receivedIcmp) < wanted)
      if (performance.now() > endMs) throw new Error(`the datagrams to ${address} got no ICMP errors`);
  }

  /** @param reading resolves when the caller reads */
  async function capture(begin: Partial<CaptureBegin> = {}, reading?: Promise<unknown>) {
    const requests = new PassThrough({ objectMode: true });
    const ask = (part: CaptureInput["part"]) => requests.write(CaptureInput.encode({ nodeId: id, part }).finish());
    const over = new AbortController();
    const events = new EventEmitter();
    const outputs: CaptureOutput[] = [];
    const send = async (message: Buffer) => {
      outputs.push(CaptureOutput.decode(message));
      events.emit("output");
      await reading;
    };
    ask({ $case: "begin", value: CaptureBegin.fromPartial({ taskId: id, ...begin }) });
    const ended = handler
      .serve({ requests, send, over: over.signal })
      .then(() => ({ ...outputs.at(-1)!, data: Buffer.concat(outputs.map(({ data }) => data)) }));
    await Promise.race([ended, once(events, "output")]);
    const stop = () => {
      ask({ $case: "stop", value: {} });
      return ended;
    };
    return { ended, stop, disconnect: () => over.abort() };
  }
  return { namespace, state, udp, capture };
}

kernelTest("Wireshark reads each packet once, and nothing is lost at the stop", ANY, async (t) => {
  const { namespace, udp, capture } = nodeWithTask(t);
  const { stop } = await capture({ ports: [7] });
  await once(connectTcp(namespace, { address: "127.0.0.2", port: 7 }), "error");
  udp("::1", 7, 60_000);
  const { data, ...last } = await stop();
  t.deepEqual(last, { packets: 4, droppedByKernel: 0, droppedForReader: 0, end: End.STOPPED });
  const fields = ["sll.ifindex", "frame.len", "ip.dst", "tcp.flags", "icmpv6.type", "udp.dstport"];
  t.deepEqual(await tshark(data, fields, `frame.time_epoch > ${Math.floor(Date.now() / 1000) - 600}`), [
    "1 80 127.0.0.2 0x0002",
    "1 60 127.0.0.1 0x0014",
    "1 60068 7",
    "1 1300 1 7",
  ]);
});

kernelTest("the kernel selects ports and peers of both families, with their ICMP errors", ANY, async (t) => {
  const { udp, capture } = nodeWithTask(t);
  const many = (length: number, address: (index: number) => string) => Array.from({ length }, (_, at) => address(at));
  const manyPorts = Array.from({ length: 32 }, (_, at) => 8 + 2 * at);
  // Each flow has another power of two as its number of datagrams, so a count says which flows were captured.
  const flows = [
    ["127.0.0.2", 7],
    ["127.0.0.2", 8],
    ["127.0.0.3", 7],
    ["::1", 7],
    ["::1", 8],
  ] as const;
  const cases: readonly (readonly [Partial<CaptureBegin>, readonly number[]])[] = [
    [{}, [0, 1, 2, 3, 4]],
    [{ ports: [9] }, [0, 1, 2, 3, 4]],
    [{ ports: [7] }, [0, 2, 3]],
    [{ peers: ["127.0.0.1"] }, [0, 1, 2]],
    [{ peers: ["127.0.0.2"] }, [0, 1]],
    [{ peers: ["0.0.0.1", "fd00::1", "::1:0:1", "::2"] }, []],
    [{ peers: ["127.0.0.3", "fd00::1", "::1"], ports: [7] }, [2, 3]],
    [{ peers: many(200, (at) => `127.0.0.${at + 3}`) }, [2]],
    [{ peers: many(200, (at) => `::${at + 1}`), ports: manyPorts }, [4]],
  ];
  for (const [begin, wanted] of cases) {
    const { stop } = await capture(begin);
    for (const [index, [address, port]] of flows.entries()) udp(address, port, 1, 2 ** index);
    const packets = wanted.reduce((sum, index) => sum + 2 * 2 ** index, 0);
    t.is((await stop()).packets, packets, JSON.stringify(begin).slice(0, 80));
  }
});

kernelTest("either number of a published port selects both", ANY, async (t) => {
  const range = (length: number, port: (at: number) => Partial<PortConfig>) =>
    Array.from({ length }, (_, at) => port(at));
  const { udp, capture } = nodeWithTask(t, {
    ports: [
      { publishedPort: 8080, targetPort: 80 },
      { publishedPort: 8081, targetPort: 80 },
      { publishedPort: 80, targetPort: 81 },
      { publishedPort: 5353, targetPort: 53, protocol: Protocol.UDP, publishMode: PublishMode.HOST },
      ...range(1000, (at) => ({ publishedPort: 20_000 + at, targetPort: 10_000 + at })),
      ...range(MAX_FILTER_PORTS - 1, (at) => ({ publishedPort: 30_000 + at, targetPort: 90 })),
    ],
  });
  const sent = [80, 81, 8080, 8081, 53, 5353, 10_007, 20_007, 20_008, 30_100];
  const peers = Array.from({ length: 199 }, (_, at) => `::${at + 1}`);
  const cases: readonly (readonly [Partial<CaptureBegin>, readonly number[]])[] = [
    [{ ports: [80] }, [80, 81, 8080, 8081]],
    [{ ports: [8080] }, [80, 8080]],
    [{ ports: [8080], taskId: "sidecar" }, [80, 8080]],
    [{ ports: [5353] }, [53, 5353]],
    [{ ports: [10_007] }, [10_007, 20_007]],
    [{ ports: [90], peers: [...peers, "127.0.0.1"] }, [30_100]],
  ];
  for (const [begin, wanted] of cases) {
    const { stop } = await capture(begin);
    for (const [index, port] of sent.entries()) udp("127.0.0.1", port, 1, 2 ** index);
    const packets = wanted.reduce((sum, port) => sum + 2 * 2 ** sent.indexOf(port), 0);
    t.is((await stop()).packets, packets, JSON.stringify(begin).slice(0, 80));
  }
  await t.throwsAsync(capture({ ports: [90, 7] }), {
    message: /at most 120 ports, but this capture needs 121/,
  });
});

kernelTest("a capture ends at its limits, with its task and with its caller", ANY, async (t) => {
  const { state, udp, capture } = nodeWithTask(t);
  const small = await capture({ maxBytes: 1024 });
  udp("127.0.0.1", 7, 1, 100);
  const { end, data, packets } = await small.ended;
  // With their headers, a datagram takes 65 bytes and its error 93.
  t.deepEqual([end, packets, data.length], [End.SIZE_LIMIT, 12, 24 + 6 * (65 + 93)]);
  t.like(await (await capture({ durationMs: 1 })).ended, { end: End.TIME_LIMIT });
  const [left, ...others] = [await capture(), await capture(), await capture(), await capture()];
  await t.throwsAsync(capture(), { message: /already runs 4 captures/ });
  left.disconnect();
  await left.ended;
  others.push(await capture());
  state.isRunning = false;
  for (const { ended } of others) t.like(await ended, { end: End.TASK_ENDED });
  await t.throwsAsync(capture(), { message: /is not running$/ });
});

kernelTest("what a slow reader misses is counted", ANY, async (t) => {
  const { udp, capture } = nodeWithTask(t);
  const reader = new EventEmitter();
  const { stop } = await capture({}, once(reader, "reads"));
  udp("127.0.0.1", 7, 60_000, 300);
  reader.emit("reads");
  const { packets, droppedByKernel, droppedForReader } = await stop();
  t.true(droppedForReader > 0);
  t.deepEqual([packets + droppedForReader, droppedByKernel], [600, 0]);
});

kernelTest("the node refuses requests beyond its limits, and most of the host's traffic", ANY, async (t) => {
  for (const [node, begin, message] of [
    [{}, { durationMs: 3_600_001 }, /at most 60 minutes/],
    [{}, { maxBytes: 2 ** 31 + 1 }, /between 1 KiB and 2 GiB/],
    [{}, { ports: [65_536] }, /each between 1 and 65535/],
    [{}, { peers: ["db"] }, /each an IP address/],
    [{}, { taskId: "other" }, /task other is not running/],
    [{ onHost: true, noHostAccess: true }, { ports: [7] }, /--no-host-access/],
    [{ onHost: true }, {}, /choose the task's ports with --port/],
    [{ onHost: true }, { ports: [7, 2377] }, /port 2377 may also record the connection/],
    [{ onHost: true }, { ports: [22] }, /port 22 may also record the connection/],
  ] as const)
    await t.throwsAsync(nodeWithTask(t, node).capture(begin), { message });
});
