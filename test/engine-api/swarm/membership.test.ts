/** Tests how a node creates, joins and leaves swarms by the Engine API, and what it reports about its swarm. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { InitClusterResponse, JoinResponse, LocalNodeState } from "../../../src/api/generated/tswarm/v1/node.js";
import { Refusal } from "../../cli/peer.js";
import { startApi } from "./api-user.js";

const MEMBER = { state: LocalNodeState.NODE_ACTIVE, nodeId: "n1", role: 1, controlAvailable: true } as const;

test("init uses the client's settings, and defaults for the rest", async (t) => {
  const { node, user } = await startApi(t);
  node.answers.set("init", () => InitClusterResponse.fromPartial({ nodeId: "n1" }));
  const body = {
    ListenAddr: "0.0.0.0:2377",
    SubnetSize: 24,
    AutoLockManagers: true,
    Spec: { Raft: { SnapshotInterval: 7 } },
  };
  t.deepEqual(await user.ask("POST /swarm/init", { body }), { status: 200, body: "n1" as never });
  const [request] = node.requests("init");
  t.like(request, { listenAddr: "0.0.0.0:2377", defaultAddrPool: [], defaultAddrPoolMaskLength: 0 });
  t.like(request?.spec, {
    raft: { snapshotInterval: 7, electionTick: 10 },
    orchestration: { taskHistoryRetentionLimit: 5 },
    encryptionConfig: { autoLockManagers: true },
  });
});

test("a forced init names the settings that were given, and is a plain one on a node without a swarm", async (t) => {
  const { node, user } = await startApi(t);
  node.answers.set("init", () => InitClusterResponse.fromPartial({ nodeId: "n1" }));
  const Spec = {
    Raft: { ElectionTick: 0, KeepOldSnapshots: 0 },
    CAConfig: { NodeCertExpiry: 36e11 },
    EncryptionConfig: { AutoLockManagers: false },
  };
  const body = { ForceNewCluster: true, AutoLockManagers: true, Availability: "active", Spec };
  await user.ask("POST /swarm/init", { body });
  node.info = MEMBER;
  await user.ask("POST /swarm/init", { body });
  t.like(node.requests("init"), [
    { forceNewCluster: false, spec: { encryptionConfig: { autoLockManagers: true } } },
    {
      forceNewCluster: true,
      givenSettings: "raft.keepOldSnapshots,caConfig.nodeCertExpiry,encryptionConfig.autoLockManagers,availability",
    },
  ]);
  t.like(await user.ask("POST /swarm/init", { body: { Spec: { Name: "mine" } } }), { status: 400 });
});

test("a member of a swarm cannot enter another", async (t) => {
  const { node, user } = await startApi(t);
  const refuse = () => {
    throw new Refusal(status.FAILED_PRECONDITION, "no");
  };
  node.answers.set("init", refuse).set("join", refuse);
  node.info = MEMBER;
  for (const call of ["POST /swarm/init", "POST /swarm/join"]) {
    t.deepEqual(await user.ask(call, { body: {} }), {
      status: 503,
      body: 'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.' as never,
    });
  }
});

test("managers may be named without their port", async (t) => {
  const { node, user } = await startApi(t);
  node.answers.set("join", () => JoinResponse.fromPartial({ nodeId: "n1" }));
  const RemoteAddrs = ["10.0.0.1", "host1:99", "fd00::1", "[fd00::2]", "[fd00::3]:99"];
  t.is((await user.ask("POST /swarm/join", { body: { RemoteAddrs, JoinToken: "T" } })).status, 200);
  t.like(node.requests("join")[0], {
    joinToken: "T",
    remoteAddrs: ["10.0.0.1:2377", "host1:99", "[fd00::1]:2377", "[fd00::2]:2377", "[fd00::3]:99"],
  });
});

test("leave fails outside a swarm, and a refusal carries the daemon's message", async (t) => {
  const { node, user } = await startApi(t);
  t.deepEqual(await user.ask("POST /swarm/leave"), { status: 503, body: "This node is not part of a swarm" as never });
  node.info = MEMBER;
  node.answers.set("leave", ({ force }: { readonly force: boolean }) => {
    if (!force) throw new Refusal(status.FAILED_PRECONDITION, "You are attempting to leave");
    return {};
  });
  t.deepEqual(await user.ask("POST /swarm/leave"), { status: 503, body: "You are attempting to leave" as never });
  t.is((await user.ask("POST /swarm/leave", { query: { force: "True" } })).status, 200);
});

test("the settings of a swarm, its tokens and its unlock key", async (t) => {
  const { user } = await startApi(t);
  type Swarm = { Version: { Index: number }; Spec: Record<string, unknown>; JoinTokens: Record<string, string> };
  const read = async () => (await user.ask("GET /swarm")).body as Swarm;
  const before = await read();
  t.like(before, {
    DefaultAddrPool: ["10.0.0.0/8"],
    SubnetSize: 24,
    DataPathPort: 4789,
    RootRotationInProgress: false,
  });
  t.like(before.Spec, { Name: "default", Labels: { "tswarm.default-ipv6-egress": "true" }, TaskDefaults: {} });
  t.deepEqual((await user.ask("GET /swarm/unlockkey")).body, { UnlockKey: "" });

  const query = { version: String(before.Version.Index), rotateWorkerToken: "true" };
  const body = { ...before.Spec, EncryptionConfig: { AutoLockManagers: true } };
  t.is((await user.ask("POST /swarm/update", { query, body })).status, 200);
  const after = await read();
  t.not(after.JoinTokens.Worker, before.JoinTokens.Worker);
  t.is(after.JoinTokens.Manager, before.JoinTokens.Manager);
  t.deepEqual(after.Spec, body);
  t.regex(((await user.ask("GET /swarm/unlockkey")).body as { UnlockKey: string }).UnlockKey, /^SWMKEY-1-[\w+/]{43}$/);
  t.deepEqual(await user.ask("POST /swarm/unlock", { body: { UnlockKey: "x" } }), {
    status: 409,
    body: "swarm is not locked" as never,
  });
  const renamed = await user.ask("POST /swarm/update", { query, body: { Name: "mine" } });
  t.deepEqual(renamed, { status: 400, body: 'swarm spec must be named "default"' as never });
});

test("info has a part about the swarm on every node", async (t) => {
  const { node, user } = await startApi(t, 1);
  t.deepEqual((await user.ask("GET /info")).body, {
    Swarm: {
      NodeID: "",
      NodeAddr: "",
      LocalNodeState: "inactive",
      ControlAvailable: false,
      Error: "",
      RemoteManagers: null,
    },
  });
  node.info = { ...MEMBER, nodeAddr: "[fd00::1]:2377", managers: [{ nodeId: "n1", addr: "[fd00::1]:2377" }] };
  t.like((await user.ask("GET /info")).body, {
    Swarm: {
      NodeID: "n1",
      NodeAddr: "fd00::1",
      LocalNodeState: "active",
      RemoteManagers: [{ NodeID: "n1", Addr: "[fd00::1]:2377" }],
      Nodes: 1,
      Managers: 1,
      Cluster: { SubnetSize: 24, Spec: { Name: "default" } },
    },
  });
});

const AWAY: readonly (readonly [string, Parameters<typeof Object.assign>[0], RegExp])[] = [
  [
    "is in no swarm",
    { state: LocalNodeState.NODE_INACTIVE },
    /^This node is not a swarm manager\. Use "docker swarm init"/,
  ],
  [
    "is a worker",
    { state: LocalNodeState.NODE_ACTIVE, role: 0 },
    /^This node is not a swarm manager\. Worker nodes can't/,
  ],
  ["is locked", { state: LocalNodeState.NODE_LOCKED, role: 1 }, /^Swarm is encrypted and needs to be unlocked/],
];

for (const [what, info, words] of AWAY) {
  test(`a node that ${what} says so`, async (t) => {
    const { cluster, node, user } = await startApi(t);
    node.info = info;
    await cluster.manager.stop();
    const { status: code, body } = await user.ask("GET /services");
    t.is(code, 503);
    t.regex(String(body), words);
    t.is((await user.ask("POST /networks/create", { body: { Name: "x" } })).status, 403);
  });
}
