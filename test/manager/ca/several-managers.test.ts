/** Tests certificates with several managers: any of them accepts requests, one signs, and all follow a root rotation. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ServiceError, status } from "@grpc/grpc-js";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { CAService, NodeCAService } from "../../../src/api/generated/docker/swarmkit/v1/ca.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import {
  NodeSpec_Availability as Availability,
  NodeSpec_Membership as Membership,
} from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../../src/api/generated/tswarm/v1/identity.js";
import { tlsInfoOfNode } from "../../../src/daemon/identity/manager-certificate.js";
import { callUnary, openChannel, type UnaryMethod } from "../../../src/rpc/client-call.js";
import { tlsInfoOf } from "../../../src/security/node-certificate/node-certificate.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { parseCertificatePem } from "../../../src/security/pki/parse-certificate.js";
import { TlsIdentity, verifyingCredentials } from "../../../src/security/tls/tls-identity.js";
import { unstalledClock } from "../../unstalled-clock.js";
import { ManagerGroup, type ManagerHost, WITHOUT_HEARTBEATS } from "../manager-group.js";
import { RotatingAgent } from "./rotation/rotating-agent.js";

const { WORKER, MANAGER } = NodeRole;
const TIMEOUT_MS = 30_000;

async function ask<Request, Response>(
  host: ManagerHost,
  identity: TlsIdentity | string,
  method: UnaryMethod<Request, Response>,
  request: Request,
): Promise<Response> {
  const credentials = typeof identity === "string" ? verifyingCredentials(identity) : identity.channelCredentials();
  const client = openChannel(`dns:${host.address}`, credentials, true);
  try {
    return await callUnary(client, method, request, { timeoutMs: TIMEOUT_MS });
  } finally {
    client.close();
  }
}

/** Creates the agent of a manager's own node with a worker certificate, as the daemon does. */
async function ownAgent(host: ManagerHost): Promise<RotatingAgent> {
  const { csrPem, keyPem } = makeCsr();
  const request = { role: WORKER, csr: Buffer.from(csrPem) };
  const { certificate, rootCa } = await host.call(NodeIdentityService.renew, request);
  const certificatePem = certificate.toString();
  const rootPem = rootCa.toString();
  const agent = new RotatingAgent(host.address, host.nodeId, new TlsIdentity({ certificatePem, keyPem, rootPem }));
  agent.tlsInfo = () => tlsInfoOfNode(agent.identity.current!, shownBy(host));
  await agent.begin();
  return agent;
}

function shownBy(host: ManagerHost) {
  const read = (name: string) => readFileSync(join(host.dir, "state", "certificates", name), "utf8");
  return { certificatePem: read("swarm-node.crt"), rootPem: read("swarm-root-ca.crt") };
}

test("the manager token gives control at any manager, to a node that never runs and then removes itself", async (t) => {
  const group = await ManagerGroup.start(t, 2);
  for (const host of group.hosts) {
    const { caCert, joinTokens } = host.cluster!.rootCa!;
    const rootPem = caCert.toString();
    const { csrPem, keyPem } = makeCsr();
    const request = {
      role: MANAGER,
      csr: Buffer.from(csrPem),
      token: joinTokens!.manager,
      availability: Availability.DRAIN,
    };
    const { nodeId } = await ask(host, rootPem, NodeCAService.issueNodeCertificate, request);
    const { certificate } = await ask(host, rootPem, NodeCAService.nodeCertificateStatus, { nodeId });
    const identity = new TlsIdentity({ certificatePem: certificate!.certificate.toString(), keyPem, rootPem });
    const { node } = await ask(host, identity, ControlService.getNode, { nodeId });
    t.like(node?.spec, { desiredRole: MANAGER, availability: Availability.DRAIN });
    t.deepEqual(await ask(host, identity, ControlService.removeNode, { nodeId, force: true }), {});
    const refusal = await t.throwsAsync<ServiceError>(ask(host, identity, ControlService.getNode, { nodeId }));
    t.regex(refusal.details, /was removed from swarm$/);
  }
});

test("any manager forwards certificate requests to the leader with the caller's identity", async (t) => {
  const group = await ManagerGroup.start(t, 3);
  const [follower, other] = await group.followers();
  const rootPem = follower!.cluster!.rootCa!.caCert.toString();
  const tokens = follower!.cluster!.rootCa!.joinTokens!;
  t.is((await ask(follower!, rootPem, CAService.getRootCaCertificate, {})).certificate.toString(), rootPem);

  const { csrPem, keyPem } = makeCsr();
  const joinWith = (token: string) => ({ token, csr: Buffer.from(csrPem), availability: 0 });
  const joined = await ask(follower!, rootPem, NodeIdentityService.join, joinWith(tokens.worker));
  t.is(joined.managers.length, 3);
  const identity = new TlsIdentity({
    certificatePem: joined.certificate.toString(),
    keyPem,
    rootPem: joined.rootCa.toString(),
  });
  const { nodeId } = joined;
  const renew = (role: NodeRole, host = other!, by = identity) =>
    ask(host, by, NodeIdentityService.renew, { role, csr: Buffer.from(makeCsr().csrPem) });
  // Every "docker node update" does this.
  await group.updateNode(follower!, nodeId, (spec) => ({ ...spec, membership: Membership.PENDING }));
  const subject = parseCertificatePem((await renew(WORKER)).certificate.toString()).subject;
  t.is(subject.commonName, nodeId);
  const early = await t.throwsAsync<ServiceError>(renew(MANAGER));
  t.is(early?.code, status.PERMISSION_DENIED);
  await group.updateNode(follower!, nodeId, (spec) => ({ ...spec, desiredRole: MANAGER }));
  const promoted = parseCertificatePem((await renew(MANAGER)).certificate.toString());
  t.like(promoted.subject, { commonName: nodeId, organizationalUnit: "swarm-manager" });

  const wrong = await t.throwsAsync<ServiceError>(
    ask(follower!, rootPem, NodeIdentityService.join, joinWith("SWMTKN-1-x")),
  );
  t.is(wrong?.code, status.INVALID_ARGUMENT);

  await group.updateNode(follower!, nodeId, (spec) => ({ ...spec, desiredRole: WORKER }));
  await follower!.call(ControlService.removeNode, { nodeId, force: true });
  await group.until("all managers know", () =>
    group.running.every(({ cluster }) => Object.hasOwn(cluster?.blacklistedCertificates ?? {}, nodeId)),
  );
  for (const host of group.running) {
    const gone = await t.throwsAsync<ServiceError>(renew(WORKER, host));
    t.is(gone?.code, status.PERMISSION_DENIED);
    t.regex(gone?.details ?? "", /was removed from swarm/);
  }
});

test("three managers and their nodes complete a root rotation across a leader change", async (t) => {
  const clock = unstalledClock(t);
  const group = await ManagerGroup.start(t, 3, { clock, ...WITHOUT_HEARTBEATS });
  const agents = await Promise.all(group.hosts.map(ownAgent));
  t.teardown(() => {
    for (const agent of agents) agent.stop();
  });
  const leader = await group.leader();
  const before = leader.cluster!.rootCa!;
  const { id, meta, spec } = (await leader.call(ControlService.listClusters, { filters: undefined })).clusters[0]!;
  await leader.call(ControlService.updateCluster, {
    clusterId: id,
    clusterVersion: meta?.version,
    spec: { ...spec!, caConfig: { ...spec!.caConfig!, forceRotate: 1 } },
    rotation: undefined,
  });
  const next = leader.cluster!.rootCa!.rootRotation!.caCert;
  const { publicKeyDer } = parseCertificatePem(next.toString());
  const hasTurned = (shown: { readonly certificatePem: string; readonly rootPem: string }) =>
    tlsInfoOf(shown).certIssuerPublicKey.equals(publicKeyDer);
  await group.until("all managers have turned", () => group.hosts.every((host) => hasTurned(shownBy(host))));
  await group.transferLeadership((await group.followers())[0]!);
  const cluster = () => group.running.map((host) => host.cluster!.rootCa!);
  await until("the rotation is over", async () => {
    // The leader looks at the nodes only every few seconds.
    clock.advance(500);
    for (const agent of agents) {
      await agent.settled();
      await agent.describe();
      await agent.request();
    }
    return cluster().every(({ rootRotation }) => rootRotation === undefined);
  });
  for (const { caCert, joinTokens } of cluster()) {
    t.deepEqual(caCert, next);
    t.notDeepEqual(joinTokens, before.joinTokens);
  }
  await group.until("all trust the next root alone", () =>
    group.hosts.every((host) => shownBy(host).rootPem === next.toString()),
  );
  for (const agent of agents) {
    t.true(hasTurned(agent.identity.current!));
    t.is(agent.failure, undefined);
  }
  await group.updateNode(await group.leader(), group.hosts[0]!.nodeId, (nodeSpec) => ({
    ...nodeSpec,
    annotations: { name: "", labels: { turned: "yes" }, indices: [] },
  }));
});
