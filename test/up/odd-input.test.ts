/** Tests input that is rare but valid under Compose, and input that must end in one line instead of a crash. */
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { apartTexts } from "../../src/cli/up/data-and-devices.js";
import { readCommandLine } from "../../src/daemon/options.js";
import { strandedReason } from "../../src/manager/features/storage/volumes/wait-reasons.js";
import { NODE_DEVICES_LABEL } from "../../src/model/labels/node-labels.js";
import { hostAccessOf } from "../../src/model/privileges/host-access.js";
import { sampleTask } from "../../src/model/template/task-template.js";
import { readLongDuration } from "../../src/model/text/duration.js";
import { bytesOfPath, pathFromBytes, shownPath } from "../../src/model/text/file-names.js";
import { containerOf } from "../../src/model/workload.js";
import { lackOfNodes } from "../../src/rollout/checks/node-obstacles.js";
import { loadFiles } from "../stacks/load-text.js";

const load = (keys: string, dotenv = "") =>
  loadFiles(
    { "compose.yaml": `services: { web: { image: a, ${keys} } }\nvolumes: { data: }`, ".env": dotenv },
    { meaning: "compose" },
  ).services[0]!;
const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => line(at)).join("\n");

test("a duration may have days and weeks", (t) => {
  const hours = (text: string) => (readLongDuration(text)?.seconds ?? Number.NaN) / 3600;
  t.deepEqual(["1d", "1w2d12h", "1.5d", "0.1d", "90m"].map(hours), [24, 228, 36, 2.4, 1.5]);
  for (const text of ["d", "1dd", "-1d", "1.2.3d", "999999w", "1 d"]) t.is(readLongDuration(text), undefined, text);
  t.is(containerOf(load("healthcheck: { interval: 1d }").spec.task)?.healthcheck?.interval?.seconds, 86_400);
});

test("the time for .env grows with its length, and not with the square of that", (t) => {
  const before = process.cpuUsage();
  const { spec } = load("environment: [V19999]", `A=a\n${lines(20_000, (at) => `V${at}=\${A}${at}`)}`);
  t.deepEqual(containerOf(spec.task)?.env, ["V19999=a19999"]);
  t.true(process.cpuUsage(before).user < 10e6);
});

test("values that grow without bounds are refused with their line", (t) => {
  const doubling = (count: number) => `V0=x\n${lines(count, (at) => `V${at + 1}=\${V${at}}\${V${at}}`)}\n`;
  t.throws(() => load("", doubling(64)), { message: /^\.env:22: V21 grows by more than 1 MiB/ });
  t.throws(() => load("", doubling(20) + lines(5000, (at) => `W${at}=$V20`)), {
    message: /^\.env:\d+: W\d+ makes the file grow/,
  });
});

test("systempaths=unconfined is access to the host", (t) => {
  const accessOf = (option: string) => hostAccessOf(sampleTask(load(`security_opt: ["${option}"]`).spec));
  t.is(accessOf("systempaths=unconfined"), "unconfined system paths");
  t.is(accessOf("systempaths:unconfined"), "unconfined system paths");
  t.throws(() => accessOf("systempaths=other"), { message: /use systempaths=unconfined/ });
});

test("any bytes of a path survive as a string", (t) => {
  const latin = Buffer.concat([Buffer.from("é/"), Buffer.from("caf\xe9.txt", "latin1")]);
  for (const bytes of [latin, Buffer.from("é/ü"), Buffer.from("\u{10fee9}"), Buffer.of(0xc3, 0x2f, 0xa9, 0xff)])
    t.deepEqual(bytesOfPath(Buffer.from(pathFromBytes(bytes)).toString()), bytes);
  t.is(shownPath(pathFromBytes(latin)), "é/caf\\xe9.txt");
});

test("a repeated flag of tswarmd adds to its list", (t) => {
  const command = readCommandLine(
    `--allow privileged --allow devices,privileged --join-addr 10.0.0.1:1 --join-addr 10.0.0.2:1
    --default-addr-pool 10.1.0.0/16 --default-addr-pool 10.2.0.0/16
    --dashboard-addr 127.0.0.1:1 --dashboard-name a --dashboard-name b`.split(/\s+/),
  );
  t.like(command, {
    flags: {
      containers: { allowed: ["privileged", "devices"] },
      start: { joinAddresses: ["10.0.0.1:1", "10.0.0.2:1"] },
      addressPools: ["10.1.0.0/16", "10.2.0.0/16"],
      dashboard: { names: ["a", "b"] },
    },
  });
});

test("a node that has the data is named with the device or the privilege that it does not have", (t) => {
  const node = (hostname: string, devices?: string) =>
    Node.fromPartial({
      id: hostname,
      status: { state: NodeState.READY },
      description: {
        hostname,
        engine: devices
          ? { plugins: [{ type: "Privilege", name: "devices" }], labels: { [NODE_DEVICES_LABEL]: devices } }
          : {},
      },
    });
  const nodes = [node("plain"), node("other", "fuse"), node("stick", "ttyUSB0")];
  const service = load("devices: [/dev/ttyUSB0], volumes: [data:/data]");
  const textsOn = (id: string) => apartTexts(service, new Map([["shop_data", [id]]]), nodes).join();
  t.regex(textsOn("plain"), /on node plain, which does not allow devices; start its tswarmd with --allow devices; or/);
  t.regex(textsOn("other"), /does not have the device \/dev\/ttyUSB0; .*"tsctl volume move shop_data --to stick"$/);
  t.is(textsOn("stick"), "");
  const hold = strandedReason("shop_data", "other", nodes[1], { kind: "plugins" }, false, sampleTask(service.spec));
  t.regex(hold.text!, /^does not have the device \/dev\/ttyUSB0: connect/);
  t.regex(lackOfNodes(load("privileged: true, devices: [/dev/fuse]").spec, nodes)!, /--allow privileged,devices on/);
});
