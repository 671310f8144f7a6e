/** Tests which tasks of a rehearsal may run, and where. */

import test from "ava";
import { loadTask } from "../../../src/agent/backups/dump-task.js";
import { shareAt } from "../../../src/agent/volumes/remote-mounts.js";
import { type Network, Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { FEATURES as MANAGER_FEATURES } from "../../../src/manager/features.js";
import { FILTERS, REHEARSAL } from "../../../src/manager/scheduler/filters.js";
import type { NodeEntry } from "../../../src/manager/scheduler/node-entry.js";
import { requirementsOf } from "../../../src/manager/scheduler/requirements.js";
import { READ_ONLY_SOCKET_LABEL } from "../../../src/model/docker/docker-socket.js";
import { PRIVILEGED_LABEL } from "../../../src/model/labels/spec-labels.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { ALLOW_LABEL, confinementObstacle, inRehearsal, isConfined } from "../../../src/model/rehearsal.js";
import { AGENT_LABELS } from "../../agent-labels.js";

type Asked = Parameters<typeof ContainerSpec.create>[0] & {
  readonly network?: Parameters<typeof Network.create>[0];
  readonly log?: string;
};

function taskOf({ network, log, ...container }: Asked, allowed?: string): Task {
  return Task.fromPartial({
    serviceId: "web",
    serviceAnnotations: { labels: allowed === undefined ? {} : { [ALLOW_LABEL]: allowed } },
    spec: { runtime: { $case: "container", value: container }, logDriver: log ? { name: log } : undefined },
    networks: network ? [{ network }] : [],
  });
}

const bind = (source: string): Asked => ({ mounts: [{ type: MountType.BIND, source }] });
const volume = (name: string, options: Record<string, string>, source = "data"): Asked => ({
  mounts: [{ type: MountType.VOLUME, source, target: "/data", volumeOptions: { driverConfig: { name, options } } }],
});
const on = (name: string, driver: string, labels = {}): Asked => ({
  network: { spec: { annotations: { name, labels }, driverConfig: { name: driver } } },
});

const CASES: readonly (readonly [title: string, asked: Asked, obstacle: string | undefined])[] = [
  ["an overlay", on("back", "overlay"), undefined],
  ["the host's network", on("host", "host", { [PREDEFINED_LABEL]: "true" }), "the host network"],
  ["the engine's bridge", on("bridge", "bridge", { [PREDEFINED_LABEL]: "true" }), "the bridge network"],
  ["a LAN", on("lan", "macvlan"), "the macvlan network lan, whose addresses the production cluster uses"],
  ["privileges", { labels: { [PRIVILEGED_LABEL]: "true" } }, "privileged containers"],
  ["all capabilities", { capabilityAdd: ["ALL"] }, "the capability NET_ADMIN"],
  ["a directory", bind("/runner/data"), undefined],
  ["the socket", bind("/var/run/docker.sock"), "the Docker socket"],
  ["the read-only socket", { ...bind("/run/docker.sock"), labels: { [READ_ONLY_SOCKET_LABEL]: "true" } }, undefined],
  ["the socket's directory", bind("/var/run/"), "the host's sockets in /var/run/"],
  ["the host's root", bind("/"), "the host's sockets in /"],
  ["a local volume", volume("local", {}), undefined],
  ["NFS", volume("local", { type: "nfs" }), "the remote volume data"],
  ["an anonymous volume of a plugin", volume("rclone", {}, ""), "the remote volume at /data"],
];

for (const [title, asked, obstacle] of CASES) {
  test(`a task with ${title}`, (t) => {
    const tasks = [undefined, "other", "copy"].map((allowed) => inRehearsal(taskOf(asked, allowed), "copy"));
    t.deepEqual(tasks.map(confinementObstacle), [obstacle, obstacle, undefined]);
    t.deepEqual([...tasks, taskOf(asked)].map(isConfined), [true, true, false, false]);
  });
}

test("a confined container keeps its log on its node", (t) => {
  const driver = (log: string, allowed?: string) => inRehearsal(taskOf({ log }, allowed), "copy").logDriver?.name;
  t.deepEqual([driver("gelf"), driver("journald"), driver("gelf", "copy")], ["json-file", undefined, undefined]);
});

test("the task that loads a dump is confined as its service is", (t) => {
  const place = { volume: "data", staging: "new", present: new Set<string>(), socketFolders: [] };
  const tasks = [undefined, "copy"].map((id) => loadTask(inRehearsal(taskOf({}), id), "load", place).task);
  t.deepEqual(tasks.map(isConfined), [false, true]);
});

test("only tswarm's nodes get the tasks of a rehearsal, also those that are allowed out", (t) => {
  const accepts = (task: Task, labels: Record<string, string>) => {
    const entry = { node: Node.fromPartial({ description: { engine: { labels } } }) } as NodeEntry;
    const wanted = requirementsOf(task, "spread", MANAGER_FEATURES);
    return !FILTERS[REHEARSAL]!.concerns(wanted) || FILTERS[REHEARSAL]!.accepts(entry, wanted, 0, 0);
  };
  const nodes: readonly Record<string, string>[] = [AGENT_LABELS, {}];
  const verdicts = (task: Task) => nodes.map((labels) => accepts(task, labels));
  t.deepEqual(verdicts(taskOf({})), [true, true]);
  t.deepEqual(verdicts(inRehearsal(taskOf({}), "copy")), [true, false]);
  t.deepEqual(verdicts(inRehearsal(taskOf(bind("/"), "copy"), "copy")), [true, false]);
  t.deepEqual(verdicts(inRehearsal(taskOf(bind("/")), "copy")), [false, false]);
});

test("a node finds the shares that a bind mount would reach", (t) => {
  const types = { "/": "virtiofs", "/srv": "ext4", "/mnt/backup": "nfs4" };
  const mounts = Object.entries(types).map(([point, type]) => ({ device: point, point, type, superOptions: "" }));
  const paths = ["/mnt/backup/files", "/mnt/backup", "/mnt", "/mnt/backups", "/srv/db", "/etc"];
  const share = "/mnt/backup";
  t.deepEqual(
    paths.map((path) => shareAt(path, mounts)),
    [share, share, share, undefined, undefined, undefined],
  );
});
