/** Small clusters for the tests of the diagnosis: healthy ones, and ones with exactly one problem. */
import { Network, type Service, type Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  PortConfig_PublishMode as PublishMode,
  RestartPolicy_RestartCondition as Restart,
  TaskState as State,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse, VolumeMove_Phase as Phase } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { strandedReason } from "../../src/manager/features/storage/volumes/wait-reasons.js";
import { FILTERS, noSuitableNode } from "../../src/manager/scheduler/filters.js";
import * as labels from "../../src/model/labels/node-labels.js";
import { pathNote } from "../../src/model/status/node-notes.js";
import { writeHold, writeRefusal } from "../../src/model/status/refusal.js";
import { writeReport } from "../../src/model/status/task-report.js";
import type { ClusterObjects } from "../../src/operations/snapshot/cluster-snapshot.js";
import { ago, DOWN, idOf, manager, node, pending, restarting, service, task } from "./sample-cluster.js";

export const H1 = node("h1");
const H2_AGAIN = node("h2", { id: idOf("again"), meta: { createdAt: ago(60) } });
export const EXIT = "task: non-zero exit (1)";
export const WEB = service("web");
const PORTS = { endpoint: { ports: [{ publishedPort: 8080, targetPort: 80 }] } };
const PUBLISHED = service("web", {}, PORTS);
export const NO_ENGINE = { [labels.ENGINE_PROBLEM_LABEL]: "the Docker Engine at /run/docker.sock does not run" };
export const replicas = (count: number) =>
  ({ spec: { mode: { $case: "replicated", value: { replicas: count } } } }) as const;
const constrained = (...constraints: string[]) => service("web", { placement: { constraints } });
const oneNodeAt = (filter: string) => FILTERS.map(({ name }) => Number(name === filter));
export const refusedBy = (name: string, advice?: string) => writeRefusal(noSuitableNode(oneNodeAt(name), advice));
const note = (listening: string[], loopback: string[] = [], silent = ["80/tcp"]) =>
  `started${writeReport({ ports: { silent, listening, loopback } }).message}`;
const updated = (state: UpdateState, message = "") =>
  service("web", {}, { previousSpec: service("old").spec, updateStatus: { state, message, startedAt: ago(30) } });

export function having(
  of: Service,
  tasks: (of: Service) => Task | readonly Task[],
  more: ClusterObjects = {},
): ClusterObjects {
  return { nodes: [H1], services: [of], tasks: [tasks(of)].flat(), ...more };
}

function crashes(of: Service, endedSecondsAgo: number): readonly Task[] {
  return [6, 0].map((more) => {
    const changed = endedSecondsAgo + more;
    return task(of, { state: State.FAILED, err: EXIT, created: changed + 6, changed });
  });
}

export function moved(phase: Phase, error: string, secondsAgo: number): ClusterObjects {
  const move = { phase, error, since: ago(secondsAgo), fromNodeName: "h2", toNodeName: "h1", toNodeId: H1.id };
  return { nodes: [H1], pins: ListPinsResponse.fromPartial({ moves: [{ ...move, volumes: [{ name: "data" }] }] }) };
}

const JOB = { spec: { mode: { $case: "replicatedJob", value: { totalCompletions: 1 } } } } as const;
const GLOBAL = { spec: { mode: { $case: "global", value: {} } } } as const;
const SIDECAR = service("web", { runtime: { $case: "container", value: { labels: { "tswarm.network-of": "vpn" } } } });
const ONCE = { restart: { condition: Restart.NONE } };

export const HEALTHY: Readonly<Record<string, ClusterObjects>> = {
  "a service that runs": having(WEB, task),
  "a service without replicas": having(service("web", {}, replicas(0)), () => []),
  "a task that is pulling its image": having(WEB, (of) => task(of, { state: State.PREPARING })),
  "a task that has just become pending": having(WEB, (of) => pending(of, refusedBy("resources"), { created: 1 })),
  "crashes from which a slot has recovered": having(WEB, (of) => [...crashes(of, 100), task(of, { created: 99 })]),
  "one crash before a task that runs": having(WEB, (of) => [crashes(of, 2)[1]!, task(of, { created: 1 })]),
  "crashes of an earlier version": having(WEB, (of) => [
    ...crashes({ ...of, spec: service("old").spec, specVersion: { index: 0 } }, 3),
    task(of, { state: State.STARTING, created: 1 }),
  ]),
  "a task that was ended from outside": having(WEB, (of) =>
    restarting(of, "task: non-zero exit (143): its host was restarted"),
  ),
  "a rollout whose new task waits for the room of the old": having(updated(UpdateState.UPDATING), (of) => [
    {
      ...task(of, { desired: State.SHUTDOWN, created: 900 }),
      meta: { createdAt: ago(900), updatedAt: ago(20), version: undefined },
    },
    pending(of, refusedBy("resources"), { created: 20 }),
  ]),
  "a health check in its first minute": having(WEB, (of) =>
    task(of, { state: State.STARTING, err: "task: not healthy yet: the last check exited with status 1", created: 30 }),
  ),
  "a program that has yet to listen": having(PUBLISHED, (of) => task(of, { message: note([]), created: 3 })),
  "a one-shot service that has completed": having(service("web", ONCE), (of) => task(of, { state: State.COMPLETE })),
  "a job that has completed after a failure": having(service("web", {}, JOB), (of) => [
    ...crashes(of, 5),
    task(of, { state: State.COMPLETE, desired: State.COMPLETE, created: 4 }),
  ]),
  "a volume in its last pass": having(WEB, (of) =>
    pending(of, writeHold({ kind: "moving", volume: "data", target: "h2" })),
  ),
  "a move that was canceled": moved(Phase.ABANDONED, "the move was canceled", 5),
  "a move that failed long ago": moved(Phase.ABANDONED, "no space", 5000),
  "a node without an engine among processes": { nodes: [node("h1", {}, NO_ENGINE)] },
  "a node that is joining": {
    nodes: [node("h1", { status: { state: NodeState.UNKNOWN }, meta: { updatedAt: ago(2) } })],
  },
  "a drained node, and three managers": {
    nodes: [manager("h1"), manager("h2"), manager("h3", true, { spec: { availability: Availability.DRAIN } })],
  },
};

export const H2_DOWN = node("h2", DOWN);
const H2_DRAINED = node("h2", { spec: { availability: Availability.DRAIN } });
const SHOP = Network.fromPartial({ id: idOf("shop"), spec: { annotations: { name: "shop" } } });
const HOST_PORT = { endpoint: { ports: [{ publishedPort: 80, targetPort: 80, publishMode: PublishMode.HOST }] } };

/** Each cluster has exactly one problem. */
export const ONE_PROBLEM: Readonly<Record<string, readonly [ClusterObjects, RegExp]>> = {
  "a crash": [
    having(WEB, (of) => restarting(of, EXIT)),
    /^error web \| 0 of 1 replicas run \| it crashes, because image web:1 exits with status 1 right after the start \| tsctl service logs --tail 50 web$/,
  ],
  "a crash loop between two crashes": [
    having(WEB, (of) => [...crashes(of, 6), task(of, { created: 6, changed: 1 })]),
    /^error web \| 1 of 1 replicas run, but they keep failing \| it crashes/,
  ],
  "a server that goes to the background": [
    having(WEB, (of) => restarting(of, "", State.COMPLETE)),
    /exits with status 0 and is started again/,
  ],
  "an OOM kill": [
    having(service("web", { resources: { limits: { memoryBytes: 2 ** 26 } } }), (of) =>
      restarting(of, "task: non-zero exit (137): out of memory: killed at 64 MiB"),
    ),
    /runs out of memory and is killed at its limit of 64 MiB \| tsctl service update --limit-memory 128M web$/,
  ],
  "a health check on one of Docker's nodes": [
    having(WEB, (of) => restarting(of, "task: non-zero exit (137): dockerexec: unhealthy container")),
    /its health check fails/,
  ],
  "a health check that never passes": [
    having(WEB, (of) => task(of, { state: State.STARTING, err: "task: not healthy yet: it took long", created: 90 })),
    /its health check has not passed yet: it took long/,
  ],
  "a missing image": [
    having(WEB, (of) => restarting(of, "web.1: image web:1 cannot be pulled: no such image", State.REJECTED)),
    /it cannot start on h1: image web:1 cannot be pulled: no such image \| ssh 192.0.2.1 docker pull web:1$/,
  ],
  "a registry that wants a login": [
    having(WEB, (of) => restarting(of, "image web:1 cannot be pulled: registry access denied", State.REJECTED)),
    /--with-registry-auth web$/,
  ],
  "a task that hangs in a state": [
    having(WEB, (of) => task(of, { state: State.ASSIGNED, created: 400 })),
    /web\.1 stays in the state "assigned" on h1/,
  ],
  "a new task that hangs beside the old one": [
    having(WEB, (of) => [task(of, { created: 900 }), task(of, { state: State.ASSIGNED, created: 400 })]),
    /^warning web \| 1 of 1 replicas run, but a new task is not running yet \| /,
  ],
  "a job that has failed": [
    having(service("web", ONCE, JOB), (of) => task(of, { state: State.FAILED, err: EXIT })),
    /0 of 1 tasks have completed \| image web:1 exits with status 1 .*; it is not restarted/,
  ],
  "a paused update whose tasks crash": [
    having(updated(UpdateState.PAUSED), (of) => restarting(of, EXIT)),
    /^error web \| its update is paused, and 0 of 1 replicas run \| it crashes.* \| tsctl service rollback web$/,
  ],
  "a paused update while the old task serves": [
    having(updated(UpdateState.PAUSED), (of) => [task(of, { created: 900 }), ...restarting(of, EXIT)]),
    /^warning web \| its update is paused, and 1 of 1 replicas run \| it crashes/,
  ],
  "a paused update without a failing task": [
    having(updated(UpdateState.PAUSED, "update paused after no progress for 10m"), (of) => ({
      ...task(of),
      specVersion: { index: 0 },
    })),
    /^warning web .* no progress for 10m \| tsctl service rollback web$/,
  ],
  "the wrong target port": [
    having(PUBLISHED, (of) => task(of, { message: note(["3000/tcp"]), created: 1 })),
    /^error web \| 1 of 1 replicas run, but connections are refused \| nothing listens on port 80\/tcp in its tasks, the target of published port 8080; the tasks listen on 3000\/tcp \| tsctl service update --publish-rm 80 --publish-add 8080:3000 web$/,
  ],
  "the target port in the other protocol": [
    having(PUBLISHED, (of) => task(of, { message: note(["3000/tcp", "80/udp"]), created: 1 })),
    / \| tsctl service update --publish-rm 80 --publish-add 8080:80\/udp web$/,
  ],
  "a port on localhost": [having(PUBLISHED, (of) => task(of, { message: note([], ["80/tcp"]) })), /localhost only/],
  "one silent port of two": [
    having(service("web", {}, { endpoint: { ports: [{ targetPort: 80 }, { targetPort: 443 }] } }), (of) =>
      task(of, { message: note(["443/tcp"]) }),
    ),
    /^warning web .* logs --tail 50 web$/,
  ],
  "a label that no node has": [
    having(constrained("node.role==worker", "node.labels.zone==a b"), (of) => pending(of, refusedBy("constraints"))),
    /its constraint node.labels.zone==a b \| tsctl node update --label-add 'zone=a b' NODE$/,
  ],
  "constraints that exclude each other": [
    having(constrained("node.hostname==h1", "node.hostname!=h1"), (of) => pending(of, refusedBy("constraints")), {
      nodes: [H1, node("h2")],
    }),
    /all of its constraints .* --constraint-rm 'node.hostname!=h1' web$/,
  ],
  "a global service for no node": [
    having(service("web", { placement: { constraints: ["node.role==manager"] } }, GLOBAL), () => []),
    /^warning web \| it has no task on any node \| no node satisfies/,
  ],
  "the only allowed node is drained": [
    having(constrained("node.hostname==h2"), (of) => pending(of, refusedBy("ready")), { nodes: [H1, H2_DRAINED] }),
    /it can only run on h2, which is drained \| tsctl node update --availability active h2$/,
  ],
  "too little memory": [
    having(service("web", { resources: { reservations: { memoryBytes: 768 * 2 ** 20 } } }, replicas(2)), (of) => [
      task(of),
      pending(of, refusedBy("resources"), { slot: 2 }),
    ]),
    /1 of 2 replicas run \| each task reserves 768 MiB of memory, and no node has more than 256 MiB of memory left \(h1\) \| .* --reserve-memory 256M web$/,
  ],
  "more replicas than nodes for a port in host mode": [
    having(service("web", {}, { ...HOST_PORT, ...replicas(2) }), (of) => [
      task(of),
      pending(of, refusedBy("host ports"), { slot: 2 }),
    ]),
    /port 80 in host mode, so each node can run one replica.* scale web=1$/,
  ],
  "a sidecar whose owner was removed": [
    having(SIDECAR, (of) => pending(of, "uses the network of service vpn, which does not exist: create it")),
    /\| it uses the network of service vpn, which does not exist: create it \| tsctl service ls$/,
  ],
  "a sidecar with more replicas than its owner": [
    having(SIDECAR, (of) => pending(of, "waits for a task of vpn in slot 1, whose network it uses")),
    /\| it waits for a task of vpn in slot 1, whose network it uses \| tsctl service ps vpn$/,
  ],
  "another platform": [
    having(service("web", { placement: { platforms: [{ os: "linux", architecture: "arm64" }] } }), (of) =>
      pending(of, refusedBy("platform")),
    ),
    /built for linux\/arm64, and the nodes are linux\/x86_64/,
  ],
  "a log driver that no engine has": [
    having(service("web", { logDriver: { name: "loki" } }), (of) => pending(of, refusedBy("plugins")), {
      nodes: [node("h1", {}, { [labels.ENGINE_LABEL]: "docker 28.5.2" })],
    }),
    /all of its plugins: log driver loki/,
  ],
  "the scheduler's own advice": [
    having(WEB, (of) => pending(of, refusedBy("plugins", "no node allows privileged containers: start it"))),
    /\| no node allows privileged containers: start it \|/,
  ],
  "a full network under two services": [
    {
      nodes: [H1],
      networks: [SHOP],
      services: [WEB, service("api")],
      tasks: [WEB, service("api")].map((of) =>
        task(of, { state: State.NEW, err: "no available IP addresses in network shop (10.0.1.0/24)" }),
      ),
    },
    /^error shop \| the network has no free addresses, and api, web are missing replicas \| no available IP/,
  ],
  "a volume on a dead node": [
    having(
      WEB,
      (of) => [
        task(of, { on: "h2", created: 900 }),
        pending(of, writeHold(strandedReason("data", "h2", H2_DOWN, undefined))),
      ],
      {
        nodes: [H1, H2_DOWN],
      },
    ),
    /^error h2 \| the node is down, and web is missing replicas \| .* service web waits for its volume data, .* \| ssh 192.0.2.1 systemctl status tswarmd$/,
  ],
  "a volume on a drained node": [
    having(WEB, (of) => pending(of, writeHold(strandedReason("data", "h2", H2_DRAINED, undefined))), {
      nodes: [H1, H2_DRAINED],
    }),
    /^error web .* volume data is on node h2, which is drained.* --move-volumes h2$/,
  ],
  "a volume on a removed node": [
    having(WEB, (of) => pending(of, writeHold(strandedReason("data", "h2", undefined, undefined)))),
    /which was removed.* \| tsctl volume inspect data$/,
  ],
  "a replica that fits nowhere since its node died": [
    having(WEB, (of) => [task(of, { on: "h2", created: 900 }), pending(of, refusedBy("maximum replicas"))], {
      nodes: [H1, H2_DOWN],
    }),
    /^error h2 .* service web fits on no other node/,
  ],
  "a dead node under a global service": [
    having(service("web", {}, GLOBAL), (of) => ["h1", "h2"].map((on) => task(of, { on, slot: 0 })), {
      nodes: [H1, H2_DOWN],
    }),
    /^error h2 \| the node is down \|/,
  ],
  "the only engine has stopped": [
    having(WEB, (of) => pending(of, refusedBy("plugins")), { nodes: [node("h1", {}, NO_ENGINE)] }),
    /^error h1 \| the node runs no containers, and web is missing replicas \| the Docker Engine at/,
  ],
  "a rack without power": [
    { nodes: ["h1", "h2", "h3", "h4", "h5"].map((name) => node(name, DOWN)) },
    /^error cluster \| 5 nodes are down: h1, h2, h3 and 2 more/,
  ],
  "a host that has joined again": [
    { nodes: [H2_DOWN, H2_AGAIN] },
    new RegExp(
      `the node is down \\| its host has joined again, as node ${H2_AGAIN.id} \\| tsctl node rm ${H2_DOWN.id}$`,
    ),
  ],
  "a host that has joined again with a pinned volume": [
    {
      nodes: [H2_DOWN, H2_AGAIN],
      pins: ListPinsResponse.fromPartial({ pins: [{ name: "data", nodeId: H2_DOWN.id }] }),
    },
    new RegExp(`still pinned to the earlier node \\| tsctl volume pin --node ${H2_AGAIN.id} data$`),
  ],
  "another host with the name of a dead one": [
    { nodes: [H2_DOWN, { ...H2_AGAIN, status: { ...H2_AGAIN.status!, addr: "192.0.2.2" } }] },
    /the node is down \| its host is off/,
  ],
  "a dead manager of three": [
    { nodes: [manager("h1"), manager("h2"), manager("h3", false, DOWN)] },
    /^error h3 \| the node is down \| .*loses its quorum if one more manager fails/,
  ],
  "an unreachable manager on a ready node": [
    { nodes: [manager("h1"), manager("h2"), manager("h3", false)] },
    /^warning h3 \| its manager is unreachable .* status tswarm-manager$/,
  ],
  "two managers": [{ nodes: [manager("h1"), manager("h2"), node("h3")] }, /either manager fails.* node promote h3$/],
  "a blocked tunnel": [
    { nodes: [H1, node("h2", { status: { message: pathNote("h2", ["h1"], "UDP 4789") } })] },
    /^error h2 \| a tunnel to the node is blocked \| h2 cannot be reached from h1 by UDP 4789; .* \| tsctl net check$/,
  ],
  "a blocked tunnel to a private address among public ones": [
    {
      nodes: [
        node("h1", {}, { [labels.TUNNEL_ADDRESS_LABEL]: "192.0.2.1" }),
        node(
          "h2",
          { status: { message: pathNote("h2", ["h1"], "UDP 4789") } },
          { [labels.TUNNEL_ADDRESS_LABEL]: "10.1.0.2" },
        ),
      ],
    },
    /NAT in front of h2; .* --data-path-addr \| tsctl net check$/,
  ],
  "a node with both families that has joined one without IPv4": [
    {
      nodes: [
        node("h1", {}, { [labels.TUNNEL_ADDRESS_LABEL]: "2001:db8::1" }),
        node("h2", {}, { [labels.TUNNEL_ADDRESS_LABEL]: "192.0.2.2" }),
      ],
    },
    /^error h2 \| its tunnels use another address family \| its tunnels use IPv4 .* an IPv6 address as --data-path-addr \|/,
  ],
  "a full disk on a node whose name looks like a flag": [
    { nodes: [node("--all", {}, { [labels.DISK_PRESSURE_LABEL]: "less than 64 MiB free" })] },
    /the disk is full .* \| tsctl image prune --node allx+$/,
  ],
  "a dead node whose address is no address": [
    { nodes: [node("h1", { status: { state: NodeState.DOWN, addr: "-x" } })] },
    /\| tsctl node inspect h1x+$/,
  ],
  "a failed move": [
    moved(Phase.ABANDONED, "no space", 5),
    /^warning data .* no space \| tsctl volume move --to h1 data$/,
  ],
  "a move that keeps its services stopped": [moved(Phase.STOPPING, "", 400), /^error data .* --cancel data$/],
};
