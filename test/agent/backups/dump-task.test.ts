/** Tests what the task that loads a dump keeps of its service, and what it must not touch. */
import test from "ava";
import { loadTask } from "../../../src/agent/backups/dump-task.js";
import { readTask } from "../../../src/agent/network/local-task.js";
import { hasExternalAccess } from "../../../src/agent/network/wanted/node-wanted.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { type Mount, Mount_Type as Type } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { containerOf } from "../../../src/model/workload.js";

const PLACE = { volume: "data2", staging: "data2.incoming", present: new Set(["here"]), socketFolders: [] };
const DATA = { type: Type.VOLUME, source: "data{{.Task.Slot}}", target: "/data" };

function serviceTask(...mounts: readonly Partial<Mount>[]): Task {
  const labels = { "traefik.enable": "true", "com.tswarm.secret-env.PASSWORD": "password" };
  return Task.fromPartial({
    serviceId: "id",
    slot: 2,
    serviceAnnotations: { name: "db", labels: { "tswarm.volume.pin": "/pinned" } },
    spec: { runtime: { $case: "container", value: { image: "db", labels, mounts: [...mounts] } } },
    networks: [{ network: { id: "back" }, addresses: ["10.0.0.2/24"] }],
    endpoint: { ports: [{ targetPort: 5432, publishedPort: 5432, publishMode: 1 }] },
  });
}

const mountsOf = ({ spec }: Task) =>
  containerOf(spec)!.mounts.map(
    ({ type, source, target, readonly }) => `${Type[type]} ${source}:${target}${readonly ? ":ro" : ""}`,
  );

for (const [title, mount, expected, hasStandIn] of [
  ["the volume is the new one", DATA, ["VOLUME data2.incoming:/data"], false],
  ["another volume is an empty one", { type: Type.VOLUME, source: "here", target: "/m" }, ["VOLUME :/m"], true],
  [
    "a volume of the node is an empty one",
    { type: Type.VOLUME, source: "{{.Node.ID}}", target: "/m" },
    ["VOLUME :/m"],
    true,
  ],
  ["a pinned directory is an empty volume", { source: "/srv/log", target: "/pinned" }, ["VOLUME :/pinned"], true],
  [
    "a read-only volume stays",
    { type: Type.VOLUME, source: "here", target: "/m", readonly: true },
    ["VOLUME here:/m:ro"],
    false,
  ],
  [
    "a missing volume is not created",
    { type: Type.VOLUME, source: "away", target: "/m", readonly: true },
    ["VOLUME :/m"],
    false,
  ],
  ["a bind mount is read-only", { source: "/srv/init", target: "/m" }, ["BIND /srv/init:/m:ro"], false],
  ["a socket is left out", { source: "/var/run/docker.sock", target: "/m" }, [], false],
  ["a tmpfs stays", { type: Type.TMPFS, target: "/m" }, ["TMPFS :/m"], false],
] as const) {
  test(`in a load, ${title}`, (t) => {
    const { task, standIns } = loadTask(serviceTask(mount), "load", PLACE);
    t.deepEqual([mountsOf(task), standIns], [expected, hasStandIn ? [mount.target] : []]);
  });
}

test("a pinned directory is replaced by the one beside it", (t) => {
  const place = { ...PLACE, volume: "hostdir--srv--db", staging: "hostdir--srv--db.incoming" };
  const { task } = loadTask(serviceTask({ source: "/srv/db", target: "/pinned" }), "load", place);
  t.deepEqual(mountsOf(task), ["BIND /srv/db.incoming:/pinned"]);
});

test("the folders of live sockets are hidden, unless they are in the new volume", (t) => {
  const { task } = loadTask(serviceTask(DATA), "load", { ...PLACE, socketFolders: ["/run/db", "/data/run"] });
  t.deepEqual(mountsOf(task).slice(1), ["TMPFS :/run/db"]);
});

test("nothing leads to the task or out of it, and no proxy finds it", (t) => {
  const { task } = loadTask(serviceTask(DATA), "load", PLACE);
  const local = readTask(task).task;
  t.deepEqual([local.attachments, local.hostPorts, local.ingressPorts], [[], [], []]);
  t.false(hasExternalAccess(local, new Map()));
  t.deepEqual(containerOf(task.spec)!.labels, { "com.tswarm.secret-env.PASSWORD": "password" });
});
