import { Metadata, status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { NetworkSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService } from "../../src/api/generated/tswarm/v1/manager.js";
import { issuedRecord } from "../../src/manager/ca/certificate-record.js";
import { knownNodes } from "../../src/manager/manager.js";
import { losesQuorumText } from "../../src/manager/membership/removable.js";
import { NOBODY } from "../../src/raft/core/member-id.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { admit, sign } from "./admitted-nodes.js";
import { ManagerGroup, type ManagerHost, WITHOUT_HEARTBEATS } from "./manager-group.js";
import { START_MS } from "./manual-clock.js";
import { nodeId, processService } from "./test-cluster.js";

const create = async (host: ManagerHost, name: string, replicas = 0) =>
  (await host.call(ControlService.createService, { spec: processService(name, replicas) })).service!;

const names = async (host: ManagerHost, metadata?: Metadata) => {
  const { services } = await host.call(ControlService.listServices, { filters: undefined }, metadata);
  return services.map(({ spec }) => spec?.annotations?.name).sort();
};

const linearizable = () => {
  const metadata = new Metadata();
  metadata.set("tswarm-read", "linearizable");
  return metadata;
};

test("any manager forwards writes to the leader, and reads its own writes", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [one, two] = await group.followers();
  await create(one!, "by-one");
  t.deepEqual(await names(one!), ["by-one"]);
  for (let i = 0; i < 20; i++) {
    await create(two!, `s${i}`);
    t.true((await names(two!)).includes(`s${i}`));
  }
  await create(one!, "last");
  t.true((await names(two!, linearizable())).includes("last"));
  const error = await t.throwsAsync(create(one!, "BY-ONE"));
  t.like(error, { code: status.ALREADY_EXISTS, details: "service BY-ONE already exists" });
  t.like(await t.throwsAsync(one!.call(ControlService.createService, { spec: undefined })), {
    code: status.INVALID_ARGUMENT,
  });
});

test("each manager's status is in the store: who leads, who can be reached", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const leader = await group.leader();
  const [one, two] = await group.followers();
  const statusOf = (host: ManagerHost) => one!.node(host.nodeId)?.managerStatus;
  await group.until("all are reachable", () =>
    group.hosts.every((host) => statusOf(host)?.reachability === Reachability.REACHABLE),
  );
  t.deepEqual(
    group.hosts.filter((host) => statusOf(host)?.leader),
    [leader],
  );
  for (const host of group.hosts) {
    t.is(statusOf(host)?.addr, host.address);
    t.is(statusOf(host)?.raftId, host.manager.raft?.id);
    t.is(one!.node(host.nodeId)?.role, NodeRole.MANAGER);
  }
  await two!.stop();
  await group.until("one cannot be reached", () => statusOf(two!)?.reachability === Reachability.UNREACHABLE);
  await two!.start();
  await group.until("it can again", () => statusOf(two!)?.reachability === Reachability.REACHABLE);
});

test("the leader goes: another takes over, its loops run there, and agents are not disturbed", async (t) => {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const [one, two] = await group.followers();
  const leader = await group.leader();
  const agent = await group.agent(9, one!);
  const web = await create(one!, "web", 3);
  const tasks = () => two!.manager.store.view((read) => read.find("task", "service", web.id));
  const running = () => tasks().filter((task) => task.status?.state === TaskState.RUNNING);
  await group.until("three run", () => running().length === 3);
  const before = running().map(({ id }) => id);
  t.deepEqual(
    (await managersTold(group, agent)).map(({ peer }) => peer?.nodeId),
    [nodeId(1), nodeId(2), nodeId(3)],
  );
  await leader.stop();
  const next = await group.leader();
  t.not(next, leader);
  t.deepEqual(
    running()
      .map(({ id }) => id)
      .sort(),
    [...before].sort(),
    "nothing was restarted",
  );
  await create(next === one ? two! : one!, "more", 2);
  await group.until("the new leader schedules", () => agent.tasks.size === 5);
  t.is(agent.ended, undefined, "the follower that it holds its session with has held it");
  const addresses = group.running[0]!.manager.store.view((read) => read.all("node")).flatMap(({ attachments }) =>
    attachments.flatMap((attachment) => attachment.addresses),
  );
  t.is(new Set(addresses).size, addresses.length, "no address twice");
  t.false(
    group.hosts.some(({ logged }) => logged.some((line) => /\n\s+at /.test(line))),
    "no stack in a log",
  );
});

test("a new leader does not reallocate what its predecessor allocated", async (t) => {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const [first] = await group.followers();
  for (let number = 1; number <= 3; number++) await group.agent(number, first!);
  const spec = NetworkSpec.fromPartial({ annotations: { name: "shop" } });
  const { network } = await first!.call(ControlService.createNetwork, { spec });
  const web = (name: string) => {
    const endpoint = { ports: [{ targetPort: 80 }, { targetPort: 81 }] };
    return processService(name, 3, { task: { networks: [{ target: network!.id }] }, endpoint });
  };
  for (const name of ["a", "b", "c"]) await first!.call(ControlService.createService, { spec: web(name) });
  const allocated = (host: ManagerHost, count: number) =>
    host.manager.store.view(
      (read) =>
        read.all("service").every(({ endpoint }) => endpoint?.ports.every(({ publishedPort }) => publishedPort > 0)) &&
        read.all("task").filter(({ networks }) => networks.length === 2).length === count,
    );
  await group.until("all have their addresses", () => allocated(first!, 9));
  for (let round = 1; round <= 2; round++) {
    const [next] = await group.followers();
    await group.transferLeadership(next!);
    for (const name of ["x", "y"]) await first!.call(ControlService.createService, { spec: web(`${name}${round}`) });
    await group.until("the new ones have theirs", () => allocated(first!, 9 + 6 * round));
  }
  const { addresses, ports } = first!.manager.store.view((read) => ({
    addresses: [
      ...read.all("node").flatMap(({ attachments }) => attachments.flatMap((one) => one.addresses)),
      ...read.all("service").flatMap(({ endpoint }) => (endpoint?.virtualIps ?? []).map(({ addr }) => addr)),
      ...read.all("task").flatMap(({ networks }) => networks.flatMap((one) => one.addresses)),
    ],
    ports: read.all("service").flatMap(({ endpoint }) => (endpoint?.ports ?? []).map((port) => port.publishedPort)),
  }));
  t.is(ports.length, 14);
  t.is(new Set(ports).size, ports.length);
  t.is(addresses.length, 3 + 2 * 7 + 2 * 21);
  t.is(new Set(addresses).size, addresses.length);
});

async function managersTold(
  group: ManagerGroup,
  agent: { managers: readonly { peer: { nodeId: string } | undefined }[] },
) {
  await group.until("the agent knows all managers", () => agent.managers.length === 3);
  return agent.managers;
}

test("promoted, demoted, removed", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [one, two] = await group.followers();
  const leader = await group.leader();
  const demote = (by: ManagerHost, host: ManagerHost) =>
    group.updateNode(by, host.nodeId, (spec) => ({ ...spec, desiredRole: NodeRole.WORKER }));
  const remove = (host: ManagerHost, force = false) =>
    one!.call(ControlService.removeNode, { nodeId: host.nodeId, force });
  t.like(await t.throwsAsync(remove(two!)), {
    code: status.FAILED_PRECONDITION,
    details: `node ${two!.nodeId} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
  });
  await demote(one!, two!);
  await group.until("it is told", () => two!.removed);
  await group.until("it is a worker", () => one!.node(two!.nodeId)?.role === NodeRole.WORKER);
  t.is(one!.node(two!.nodeId)?.managerStatus, undefined);
  t.is(leader.manager.raft!.members().length, 2);
  await two!.stop();
  // Demote the leader itself: the other manager takes over and removes it.
  await demote(one!, leader);
  await group.until("the old leader is told", () => leader.removed);
  await group.until("it is a worker", () => one!.node(leader.nodeId)?.role === NodeRole.WORKER);
  t.is(await group.leader(), one!);
  t.like(await t.throwsAsync(demote(one!, one!)), { details: "attempting to demote the last manager of the swarm" });
  await remove(two!, true);
  t.is(one!.node(two!.nodeId), undefined);
  const fourth = group.add();
  await fourth.start(await group.joining(fourth));
  await group.until("it votes", () => one!.manager.raft!.members().filter(({ isVoter }) => isVoter).length === 2);
  t.is(one!.node(fourth.nodeId)?.spec?.desiredRole, NodeRole.MANAGER);
});

test("a manager that leaves by itself is a worker then", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const leader = await group.leader();
  const [one] = await group.followers();
  await one!.call(LocalManagerService.leaveManagers, { force: false });
  await group.until("it is removed", () => one!.removed);
  await group.until("it is a worker", () => leader.node(one!.nodeId)?.role === NodeRole.WORKER);
  await one!.stop();
  await leader.call(LocalManagerService.leaveManagers, { force: false });
  t.true(leader.removed);
  await leader.stop();
  const last = await group.leader();
  t.like(await t.throwsAsync(last.call(LocalManagerService.leaveManagers, { force: true })), {
    code: status.FAILED_PRECONDITION,
  });
});

test("a manager cannot leave when that would lose the quorum, leader or not", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const leader = await group.leader();
  const [one, two] = await group.followers();
  await two!.stop();
  await group.until("it is missed", () =>
    leader.manager.raft!.status().members.some(({ isReachable }) => !isReachable),
  );
  for (const host of [one!, leader]) {
    t.like(await t.throwsAsync(host.call(LocalManagerService.leaveManagers, { force: false })), {
      code: status.FAILED_PRECONDITION,
      details: losesQuorumText([{ isReachable: true }, { isReachable: true }, { isReachable: false }]),
    });
  }
  t.is(leader.manager.raft!.members().length, 3);
});

test("a manager is not demoted when that would lose the quorum, but the one that is away is", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const leader = await group.leader();
  const [one, two] = await group.followers();
  const raft = leader.manager.raft!;
  await two!.stop();
  await group.until("it is missed", () => raft.status().members.some(({ isReachable }) => !isReachable));
  const demote = (host: ManagerHost) =>
    group.updateNode(leader, host.nodeId, (spec) => ({ ...spec, desiredRole: NodeRole.WORKER }));
  for (const host of [one!, leader]) {
    await t.throwsAsync(demote(host), { code: status.FAILED_PRECONDITION, message: /quorum/ });
    t.is(leader.node(host.nodeId)?.spec?.desiredRole, NodeRole.MANAGER);
  }
  await demote(two!);
  await group.until("two members are left", () => raft.members().length === 2);
});

test("without a quorum: reads go on, changes say in one line what to do, and all is well once a manager is back", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [one, two] = await group.followers();
  const leader = await group.leader();
  await create(one!, "before");
  await Promise.all([two!.stop(), leader.stop()]);
  await group.until("it knows of no leader", () => one!.manager.raft?.leadership.leader === NOBODY);
  const error = await t.throwsAsync<Error & { code: status; details: string }>(create(one!, "lost"));
  t.is(error?.code, status.UNAVAILABLE);
  t.regex(
    error!.details,
    /^The swarm does not have a leader\. It's possible that too few managers are online\. Make sure more than half of the managers are online\. Running tasks and networks keep working; nothing can be changed until 2 of 3 managers are online; this manager cannot reach .*; bring .* --force-new-cluster on one remaining manager\.$/,
  );
  t.deepEqual(await names(one!), ["before"]);
  await group.until("its quorum counts as lost", () => one!.manager.raft?.status().hasLostQuorum === true);
  t.is((await one!.call(LocalManagerService.status, {})).lostQuorum, true);
  t.like(await t.throwsAsync(one!.call(LocalManagerService.leaveManagers, { force: false })), {
    code: status.FAILED_PRECONDITION,
    details: losesQuorumText([{ isReachable: true }, { isReachable: false }, { isReachable: false }]),
  });
  await two!.start();
  await group.leader();
  await create(one!, "after");
  t.deepEqual(await names(two!, linearizable()), ["after", "before"]);
});

test("a cluster of one survivor, that others join", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [one, two] = await group.followers();
  await create(one!, "kept");
  await Promise.all(group.hosts.map((host) => host.stop()));
  await one!.start({ forceNewCluster: true });
  await group.leader();
  t.deepEqual(await names(one!), ["kept"]);
  await create(one!, "new");
  t.is(one!.manager.raft!.members().length, 1);
  await group.until("the others are no managers to anybody", () => one!.node(two!.nodeId)?.managerStatus === undefined);
  const fourth = group.add();
  await fourth.start(await group.joining(fourth));
  await group.until("it has all", () => fourth.manager.store.view((read) => read.all("service").length === 2));
});

test("all managers stop and start again: nothing is lost", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [one] = await group.followers();
  const made = await create(one!, "web", 2);
  await Promise.all(group.hosts.map((host) => host.stop()));
  await Promise.all(group.hosts.map((host) => host.start({ join: ["127.0.0.1:1"] })));
  await group.leader();
  const { service } = await one!.call(ControlService.getService, { serviceId: made.id, insertDefaults: false });
  t.is(service?.spec?.annotations?.name, "web");
  await create(one!, "more");
});

test("leadership is transferred on request", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const leader = await group.leader();
  const [one] = await group.followers();
  // A transfer has one election timeout, which a busy machine can miss. It may then also have another leader, or none.
  const passing = [status.DEADLINE_EXCEEDED, status.UNAVAILABLE, status.FAILED_PRECONDITION];
  const transfer = async (attempts: number): Promise<string> => {
    try {
      const from = await group.leader();
      if (from === one) return one.nodeId;
      return (await from.call(LocalManagerService.transferLeadership, { nodeId: one!.nodeId })).leaderNodeId;
    } catch (error) {
      if (!passing.includes((error as { code: status }).code) || attempts === 1) throw error;
      return transfer(attempts - 1);
    }
  };
  t.is(await transfer(5), one!.nodeId);
  await group.until("it leads", () => one!.manager.isLeading);
  t.like(await t.throwsAsync(leader.call(LocalManagerService.transferLeadership, { nodeId: "" })), {
    code: status.FAILED_PRECONDITION,
  });
  const { index } = await leader.call(LocalManagerService.takeSnapshot, {});
  t.true(index > 0);
});

const DAY_MS = 86_400_000;

/** Creates a worker whose certificate is in the store. */
async function certifiedWorker({ manager: { store } }: ManagerHost, id: string, ageMs: number): Promise<void> {
  const role = NodeRole.WORKER;
  await admit(store, id, role);
  const { csrPem } = makeCsr();
  const certificate = issuedRecord({ nodeId: id, role }, csrPem, sign(store, id, role, csrPem, ageMs).certificate);
  await store.update((tx) => tx.update("node", { ...tx.get("node", id)!, certificate }));
}

test("a manager that was down while a worker was promoted accepts it as the leader", async (t) => {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const leader = await group.leader();
  const [away] = await group.followers();
  const promoted = group.add();
  await certifiedWorker(leader, promoted.nodeId, Date.now() - START_MS + DAY_MS);
  await group.until("the worker is known", () => away!.node(promoted.nodeId)?.certificate?.role === NodeRole.WORKER);
  await create(away!, "before");
  await away!.stop();

  await group.updateNode(leader, promoted.nodeId, (spec) => ({ ...spec, desiredRole: NodeRole.MANAGER }));
  await promoted.start(await group.joining(promoted));
  const isVoter = ({ manager }: ManagerHost) =>
    manager.raft!.members().some((member) => member.nodeId === promoted.nodeId && member.isVoter);
  await group.until("it votes", () => group.running.every(isVoter));
  await group.transferLeadership(promoted);
  await create(promoted, "meanwhile");
  await away!.start();
  await group.until("it has caught up", () => away!.manager.store.view((read) => read.all("service")).length === 2);
  t.is(away!.node(promoted.nodeId)?.spec?.desiredRole, NodeRole.MANAGER);
});

test("a manager certificate from before a node's worker certificate gives no rights", async (t) => {
  const leader = await (await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS)).leader();
  await certifiedWorker(leader, nodeId(9), DAY_MS);
  const nodes = knownNodes(() => leader.manager.store);
  t.false(nodes.isManager(nodeId(9), Date.now() - 2 * DAY_MS));
  t.false(nodes.isManager(nodeId(9)));
  t.true(nodes.isManager(nodeId(9), Date.now()));
});
