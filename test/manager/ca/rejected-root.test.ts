/**
 * Tests the way back from a root with a name constraint, in this process and over real TLS. The store and the disks get
 * what 0.6.0 wrote to them.
 */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  type RootCA,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalViewsService } from "../../../src/api/generated/tswarm/v1/local_view.js";
import { backgroundClock } from "../../../src/async/clock.js";
import { AgentIdentity } from "../../../src/daemon/identity/agent-identity.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { issuedRecord } from "../../../src/manager/ca/certificate-record.js";
import { freshRoot, rootWithKey, trustedRoots } from "../../../src/manager/ca/cluster-root.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { CertificateStore } from "../../../src/security/node-certificate/certificate-store.js";
import type { NodeCertificate } from "../../../src/security/node-certificate/node-certificate.js";
import type { CertifiedKey } from "../../../src/security/pki/private-key.js";
import { crossSign } from "../../../src/security/pki/root-ca.js";
import { TlsIdentity } from "../../../src/security/tls/tls-identity.js";
import { handshakeFault } from "../../../src/security/tls/trial-handshake.js";
import { Authority } from "../../security/authority.js";
import { NAME_CONSTRAINT, rootWith } from "../../security/pki/constrained-root.js";
import { OpenSsl } from "../../security/pki/openssl.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { admit } from "../admitted-nodes.js";
import { FakeAgent } from "../fake-agent.js";
import { ManagerGroup, type ManagerHost } from "../manager-group.js";
import { nodeId } from "../test-cluster.js";

const WORKER = nodeId(9);
const storeOf = (host: ManagerHost) => CertificateStore.at(join(host.dir, "state", "certificates"));

function rotatingTo(bad: CertifiedKey, rootCa: RootCA): RootCA {
  const crossSignedCaCert = Buffer.from(crossSign(bad.certificatePem, rootWithKey(rootCa)!));
  const rootRotation = { caCert: Buffer.from(bad.certificatePem), caKey: Buffer.from(bad.keyPem), crossSignedCaCert };
  return { ...rootCa, rootRotation };
}

const alone = (bad: CertifiedKey) => freshRoot(bad.certificatePem, bad.keyPem, 0);

/** Restarts the managers with the bad root and its certificates. @returns the certificate of a worker that is down */
async function breakCluster(
  t: ExecutionContext,
  group: ManagerGroup,
  stored: typeof rotatingTo,
): Promise<NodeCertificate> {
  const { manager, cluster } = await group.leader();
  const rootCa = stored(rootWith(new OpenSsl(t), [NAME_CONSTRAINT]), cluster!.rootCa!);
  const authority = new Authority(cluster!.id, rootWithKey(rootCa));
  const issue = (id: string, role: NodeRole) => ({ ...authority.certificate(id, role), rootPem: trustedRoots(rootCa) });
  const worker = issue(WORKER, NodeRole.WORKER);
  const certificate = issuedRecord({ nodeId: WORKER, role: NodeRole.WORKER }, "", worker.certificatePem);
  await admit(manager.store, WORKER, NodeRole.WORKER);
  await manager.store.update((tx) => tx.update("cluster", { ...tx.all("cluster")[0]!, rootCa }));
  const status = { state: NodeState.DOWN, message: "heartbeat failure", addr: "" };
  await manager.store.update((tx) => tx.update("node", { ...tx.get("node", WORKER)!, certificate, status }));
  // A later entry takes the commit index to the disks.
  await admit(manager.store, nodeId(8), NodeRole.WORKER);
  await group.until("all have applied it", () => group.hosts.every((host) => host.node(nodeId(8))));
  await Promise.all(group.hosts.map((host) => host.stop()));
  for (const host of group.hosts) {
    await storeOf(host).save(issue(host.nodeId, NodeRole.MANAGER));
    host.logged.length = 0;
  }
  await Promise.all(group.hosts.map((host) => host.start()));
  return worker;
}

/** Starts the identity of a worker whose session has just failed. */
async function workerWith(t: ExecutionContext, certificate: NodeCertificate, managers: readonly ManagerHost[]) {
  const store = CertificateStore.at(temporaryDirectory(t));
  await store.save(certificate);
  const logged: string[] = [];
  const identity = new AgentIdentity(certificate, {
    store,
    localManager: () => undefined,
    managers: () => managers.map(({ address }) => address),
    clock: backgroundClock,
    random: () => 0.5,
    log: (line) => logged.push(line),
  });
  t.teardown(() => identity.stop());
  identity.start();
  await identity.renewIfRejected();
  return { identity, logged };
}

/** @param signingCaCert without it, the cluster makes a new root */
async function rotate(host: ManagerHost, signingCaCert?: Buffer): Promise<void> {
  await host.manager.idle();
  const { id, meta, spec } = host.cluster!;
  const caConfig = { ...spec!.caConfig!, ...(signingCaCert ? { signingCaCert } : { forceRotate: 1 }) };
  const request = { clusterId: id, clusterVersion: meta?.version, spec: { ...spec!, caConfig }, rotation: undefined };
  await host.call(ControlService.updateCluster, request);
}

async function untilRecovered(t: ExecutionContext, group: ManagerGroup, identity: AgentIdentity): Promise<void> {
  await until("the worker has a certificate that works", async () => {
    await identity.renewIfRejected();
    return (await handshakeFault(identity.certificate)) === undefined;
  });
  for (const host of group.hosts) {
    await group.until("a manager has one", () =>
      host.logged.some((line) => line.includes("certificate is valid until")),
    );
  }
  const leader = await group.leader();
  const agent = new FakeAgent(leader.address, WORKER, "worker", identity.tls.channelCredentials());
  group.agents.push(agent);
  await agent.start();
  t.like(leader.node(WORKER)?.status, { state: NodeState.READY, message: "" });
  t.is(identity.problem, undefined);
}

for (const [way, count] of [
  ["replaced", 3],
  ["cancelled", 1],
] as const) {
  test(`with ${count} managers, a worker is reported, and comes back when the rotation is ${way}`, async (t) => {
    const group = await ManagerGroup.start(t, count);
    const certificate = await breakCluster(t, group, rotatingTo);
    const interim = /certificate fails TLS handshakes \(permitted subtree violation\), and it uses an interim one/;
    await group.until("they say why", () =>
      group.hosts.every(({ logged }) => logged.some((line) => interim.test(line))),
    );
    const leader = await group.leader();
    const { identity, logged } = await workerWith(t, certificate, group.hosts);
    t.is(logged[0], "this node's certificate fails TLS handshakes (permitted subtree violation)");
    await group.until("it takes no other bad one", () =>
      logged.some((line) => line.includes("the new certificate fails")),
    );
    t.is(identity.certificate, certificate);
    await until("the leader has the reason", async () => {
      await identity.renewIfRejected();
      return /node's certificate is rejected \(permitted subtree violation\)/.test(
        leader.node(WORKER)!.status!.message,
      );
    });
    await rotate(leader, way === "cancelled" ? leader.cluster!.rootCa!.caCert : undefined);
    await untilRecovered(t, group, identity);
  });
}

test("a stranger's certificate with the name of a node is not held against that node", async (t) => {
  const leader = await (await ManagerGroup.start(t, 1)).leader();
  const { id, rootCa } = leader.cluster!;
  const stranger = new Authority(id).certificate(WORKER, NodeRole.WORKER);
  const identity = new TlsIdentity({ ...stranger, rootPem: rootCa!.caCert.toString() });
  await t.throwsAsync(new FakeAgent(leader.address, WORKER, "worker", identity.channelCredentials()).start(), {
    message: /UNAVAILABLE/,
  });
  const refusal = leader.logged.find((line) => line.includes("verification failed"));
  t.notRegex(refusal ?? WORKER, new RegExp(WORKER));
});

test("where the only root fails, one manager replaces it, and a worker that is given the new root comes back", async (t) => {
  const group = await ManagerGroup.start(t, 2);
  const certificate = await breakCluster(t, group, alone);
  const [first, second] = group.hosts as [ManagerHost, ManagerHost];
  await group.until("it says why", () => first.logged.some((line) => line.includes("none of its root CA keys signs")));
  const leaderless = { ...(await first.call(LocalViewsService.get, {})), forMs: 30_000 };
  const nodes = first.manager.store.view((read) => read.all("node"));
  const [problem] = findProblems(snapshotOf({ nodes, leaderless }), Date.now());
  t.regex(problem!.cause, /manager certificate on \S+ fails TLS handshakes \(permitted subtree violation\)/);

  await Promise.all([first.stop(), second.stop()]);
  group.hosts.pop();
  await first.start({ forceNewCluster: true });
  await group.leader();
  await group.until("the worker is reported", () =>
    /leader's certificate is rejected/.test(first.node(WORKER)!.status!.message),
  );
  await rotate(first);
  const { identity } = await workerWith(t, { ...certificate, rootPem: await untilTrustsBoth(first) }, [first]);
  await untilRecovered(t, group, identity);
});

/** @returns the manager's file of roots, once it has the new one */
async function untilTrustsBoth(host: ManagerHost): Promise<string> {
  const roots = trustedRoots(host.cluster!.rootCa!);
  await until("the manager trusts both roots", async () => (await storeOf(host).inspect())?.rootPem === roots);
  return roots;
}
