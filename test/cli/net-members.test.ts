/** Tests `tsctl net members` against a fake manager and daemon, whose nodes answer as agents do. */

import { status as Status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import type { GroupMember } from "../../src/agent/gossip/group.js";
import { type MembersView, membersResponse, type PathView } from "../../src/agent/probe/members.js";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { PathKind } from "../../src/api/generated/tswarm/v1/link.js";
import type { MembersRequest } from "../../src/api/generated/tswarm/v1/members.js";
import { LocalNodeState } from "../../src/api/generated/tswarm/v1/node.js";
import { CLUSTER, id } from "./fixtures.js";
import { NodePeer } from "./node-peer.js";
import { Peer, Refusal } from "./peer.js";
import { execute, tsctl } from "./run.js";

const idOf = (host: number) => id(`n${host}`);

function member(host: number, state: GroupMember["state"] = "alive"): GroupMember {
  return { name: idOf(host), address: `10.99.0.${host}`, port: 7946, state, ageMs: 200_000 };
}

function path(host: number, state: PathView["state"] = "reachable", kind = PathKind.PATH_VXLAN): PathView {
  return { nodeId: idOf(host), kind, state, ageMs: 12_345.6, address: `10.99.0.${host}` };
}

function view(members: readonly GroupMember[], paths: readonly PathView[] = [], problem?: string): MembersView {
  return { problem, members, paths };
}

/** Starts a manager of host1, host2 …, with what each answers. */
async function cluster(t: ExecutionContext, answers: readonly (MembersView | Refusal | "down")[]): Promise<Peer> {
  const peer = await Peer.start();
  t.teardown(() => peer.stop());
  peer.clusters = [CLUSTER];
  peer.nodes = answers.map((answer, at) =>
    Node.fromPartial({
      id: idOf(at + 1),
      description: { hostname: `host${at + 1}` },
      status: { state: answer === "down" ? NodeState.DOWN : NodeState.READY },
    }),
  );
  peer.overrides.set("view", (request: MembersRequest) => {
    const answer = answers[peer.nodes.findIndex((node) => node.id === request.nodeId)];
    if (answer instanceof Refusal) throw answer;
    return membersResponse(answer as MembersView, request);
  });
  return peer;
}

const lines = (...all: readonly string[]) => `${all.join("\n")}\n`;
const BUSY = new Refusal(Status.RESOURCE_EXHAUSTED, "too many concurrent requests");

test("net members has nothing to remark on a healthy cluster", async (t) => {
  const peer = await cluster(t, [view([member(2)], [path(2)]), view([member(1), member(9, "left")], [path(1)])]);
  t.deepEqual(await tsctl(peer, "net", "members"), {
    status: 0,
    stdout: lines(
      "HOSTNAME   GOSSIP      TUNNELS",
      "host1      1/1 alive   1/1 reachable",
      "host2      1/1 alive   1/1 reachable",
    ),
    stderr: "",
  });
});

test("net members names broken paths, nodes without a view, and what the views disagree on", async (t) => {
  const peer = await cluster(t, [
    view([member(2), member(3, "suspect"), member(4, "dead")], [path(2), path(3, "unreachable")]),
    view([member(1), member(4)], [path(1, "recovering", PathKind.PATH_WIREGUARD), path(3, "unreachable")]),
    view([member(1), member(2)]),
    "down",
    BUSY,
    view([], [path(1)], "UDP port 7946 is in use"),
    new Refusal(Status.UNAVAILABLE, "node host7 is not connected to the managers"),
  ]);
  t.deepEqual(await tsctl(peer, "net", "members"), {
    status: 0,
    stdout: lines(
      "HOSTNAME   GOSSIP      TUNNELS",
      "host1      1/3 alive   1/2 reachable",
      "host2      2/3 alive   0/2 reachable",
      "host3      2/2 alive   -",
      "host4      down        -",
      "host5      no answer   -",
      "host6      off         1/1 reachable",
      "host7      no answer   -",
    ),
    stderr: lines(
      "",
      "host3 cannot be reached from host1, host2 by UDP 4789",
      "host1 answers host2 by UDP 4788 again, but flapped: held back",
      "host4: down",
      "host5: too many concurrent requests",
      "host6: no gossip: UDP port 7946 is in use",
      "host7: not connected to the managers",
      "host3 is suspect for host1 in gossip",
      "host4 is alive according to the gossip of host2, but down for the managers",
      "host3 is unknown to host2 in gossip",
    ),
  });
  t.like(await tsctl(peer, "net", "members", "host4"), { status: 1, stderr: "tsctl: node host4 is down\n" });
  t.regex((await tsctl(peer, "net", "members", "host5")).stderr, /^tsctl: node host5: too many/);
});

test("net members says in two sentences that one of 200 nodes is cut off", async (t) => {
  const hosts = Array.from({ length: 200 }, (_, at) => at + 1);
  const others = (host: number) => hosts.filter((other) => other !== host);
  const views = hosts.map((host) =>
    view(others(host).map((other) => member(other, host === 7 || other === 7 ? "dead" : "alive"))),
  );
  const { stderr } = await tsctl(await cluster(t, views), "net", "members");
  t.deepEqual(stderr.trim().split("\n").sort(), [
    "host1, host2, host3 and 196 more are dead for host7 in gossip",
    "host7 is dead for host1, host2, host3 and 196 more in gossip",
  ]);
});

test("net members NODE shows one whole view, in which an invented member cannot pass for a node", async (t) => {
  const invented = { ...member(9), name: "host2\u202e", address: "\u001b[2J" };
  const paths = [path(2, "unreachable", PathKind.PATH_IPSEC), path(2)];
  const peer = await cluster(t, [view([member(2), invented], paths), BUSY]);
  t.is(
    (await tsctl(peer, "net", "members", "host1")).stdout,
    lines(
      "PEER       ADDRESS     GOSSIP     TUNNEL   PATH",
      '"host2?"   \\x1b[2J     alive 3m   -        -',
      "host2      10.99.0.2   alive 3m   vxlan    reachable 12s",
      "host2      10.99.0.2   alive 3m   ipsec    unreachable 12s",
    ),
  );
  const host2 = { id: idOf(2), hostname: "host2", address: "10.99.0.2" };
  t.like(JSON.parse((await tsctl(peer, "net", "members", "--format", "json")).stdout), [
    {
      id: idOf(1),
      hostname: "host1",
      status: "answered",
      problem: "",
      members: [{ ...host2, port: 7946, state: "alive", ageMs: 200_000 }, { hostname: "" }],
      paths: [{ ...host2, kind: "ipsec", state: "unreachable", ageMs: 12_346 }, { kind: "vxlan" }],
    },
    { hostname: "host2", status: "no answer" },
  ]);
});

test("net members shows a worker its own view, and no other", async (t) => {
  const daemon = await NodePeer.start();
  t.teardown(() => daemon.stop());
  daemon.info = { state: LocalNodeState.NODE_ACTIVE, role: NodeRole.WORKER, nodeId: idOf(2), hostname: "host2" };
  daemon.answers.set("view", (request: MembersRequest) => membersResponse(view([member(1, "dead")]), request));
  const members = (...args: readonly string[]) =>
    execute(["net", "members", ...args], { SWARM_SOCKET: daemon.control });
  const stdout = lines(
    "PEER           ADDRESS     GOSSIP    TUNNEL   PATH",
    "n1xxxxxxxxxx   10.99.0.1   dead 3m   -        -",
  );
  const stderr =
    "tsctl: warning: the output shows only what the node host2 knows about its peers\n  No manager can be reached through this node.\n";
  t.deepEqual(await members(), { status: 0, stdout, stderr });
  t.deepEqual(await members("self"), { status: 0, stdout, stderr: "" });
  const other = await members("host1");
  t.is(other.status, 1);
  t.regex(other.stderr, /This node is not a swarm manager/);
});

test("net members knows one of Docker's nodes by its address, whatever it was called before", async (t) => {
  const docker = (name: string, host: number, state: GroupMember["state"]) => ({ ...member(host, state), name });
  const members = [
    docker("00000000000a", 2, "alive"),
    docker("00000000000b", 2, "dead"),
    member(2, "left"),
    docker("00000000000c", 1, "dead"),
  ];
  const peer = await cluster(t, [view(members), BUSY]);
  peer.nodes[1] = Node.fromPartial({
    id: idOf(2),
    description: { hostname: "host2", engine: { engineVersion: "28.5.2" } },
    status: { state: NodeState.READY, addr: "10.99.0.2" },
  });
  t.deepEqual(await tsctl(peer, "net", "members"), {
    status: 0,
    stdout: lines("HOSTNAME   GOSSIP      TUNNELS", "host1      1/1 alive   -", "host2      docker      -"),
    stderr: "",
  });
  t.regex((await tsctl(peer, "net", "members", "host1")).stdout, /\nhost2 +10.99.0.2 +alive/);
});
