/** A task goes to a node that has its devices. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { listDevices } from "../../../src/agent/runtime/docker/host-devices.js";
import { ContainerSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeDescription } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NODE_DEVICES_LABEL } from "../../../src/model/labels/node-labels.js";
import { DEVICES_LABEL, PRIVILEGE_PLUGIN, PRIVILEGED_LABEL } from "../../../src/model/labels/spec-labels.js";
import { hasDevice, neededDevices } from "../../../src/model/privileges/host-devices.js";
import { execute } from "../../cli/run.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { nodeId, TestCluster } from "../test-cluster.js";

test("a node lists its devices and their links, without those that every host has", (t) => {
  const root = temporaryDirectory(t);
  for (const name of ["ttyUSB0", "tty7", "vcsa1", "dri/card0", "pts/0", "shm/x", "serial/by-id/.hidden"]) {
    mkdirSync(dirname(join(root, "dev", name)), { recursive: true });
    if (!name.endsWith("hidden")) writeFileSync(join(root, "dev", name), "");
  }
  symlinkSync("../../ttyUSB0", join(root, "dev/serial/by-id/usb-stick"));
  const devices = listDevices(root)!;
  t.is(devices, "dri/card0,serial/by-id/usb-stick,ttyUSB0");
  const node = NodeDescription.fromPartial({ engine: { labels: { [NODE_DEVICES_LABEL]: devices } } });
  const paths = ["ttyUSB0", "dri", "dri/card0", "serial/by-id/usb-stick", "ttyUSB", "ttyUSB01", "dri/card1"];
  t.deepEqual(
    paths.map((path) => hasDevice(node, `/dev/${path}`)),
    [true, true, true, true, false, false, false],
  );
  t.true(hasDevice(NodeDescription.fromPartial({}), "/dev/ttyUSB0"));
  t.is(listDevices(join(root, "absent")), undefined);
  t.true(listDevices()!.split(",").includes("null"));
});

test("a container needs the devices without which the engine would not start it", (t) => {
  const needs = (labels: Record<string, string>, ...sources: string[]) => {
    const mounts = sources.map((source) => ({ type: MountType.BIND, source, target: "/x" }));
    return neededDevices(ContainerSpec.fromPartial({ labels, mounts }));
  };
  const devices = { [DEVICES_LABEL]: "/dev/dri/,/dev/ttyUSB0:/dev/ttyACM0,nvidia.com/gpu=all,/dev/tty1,/srv/node" };
  t.deepEqual(needs(devices), ["/dev/dri", "/dev/ttyUSB0"]);
  t.deepEqual(needs({ ...devices, [PRIVILEGED_LABEL]: "true" }), ["/dev/ttyUSB0"]);
  t.deepEqual(needs({}, "/dev/bus/usb", "/dev", "/dev/", "/dev/shm/cache", "/dev/log", "/data"), ["/dev/bus/usb"]);
});

test("a task waits until a node has its device, and then goes there", async (t) => {
  t.timeout(120_000);
  const cluster = await TestCluster.start(t, 3);
  const { store } = cluster.manager;
  const report = (number: number, devices: string) =>
    store.update((tx) => {
      const node = tx.get("node", nodeId(number))!;
      const engine = {
        engineVersion: "",
        labels: { [NODE_DEVICES_LABEL]: devices },
        plugins: [{ type: PRIVILEGE_PLUGIN, name: "devices" }],
      };
      tx.update("node", { ...node, description: { ...node.description!, engine } });
    });
  for (const number of [1, 2, 3]) await report(number, "null");
  const tsctl = (words: string) => execute(["-s", cluster.socket, ...words.split(" ")]);
  const file = join(temporaryDirectory(t), "compose.yaml");
  writeFileSync(file, "services: { zigbee: { image: a, devices: [/dev/ttyUSB0] } }");
  const refused = await tsctl(`up -p home -f ${file} --resolve-image never`);
  t.is(refused.status, 1);
  t.regex(refused.stderr, /service zigbee cannot run, because no node has the device \/dev\/ttyUSB0/);

  const created = await tsctl(
    "service create -d --no-resolve-image --replicas 2 --device /dev/ttyUSB0 --name z --image a",
  );
  t.is(created.status, 0, created.stderr);
  const tasks = () => store.view((read) => read.all("task"));
  await cluster.until("the task says why", () => tasks().some(({ status }) => /ttyUSB0/.test(status?.err ?? "")));
  await report(3, "null,ttyUSB0");
  const running = await cluster.untilRunning(tasks()[0]!.serviceId, 2);
  t.deepEqual(
    running.map((task) => task.nodeId),
    [nodeId(3), nodeId(3)],
  );
});
