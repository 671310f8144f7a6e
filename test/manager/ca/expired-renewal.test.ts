/**
 * Tests who may renew an expired certificate, over real TLS. Only the leader's clock moves. The tests are serial, because
 * the node's calls have their real deadline.
 */
import test, { type ExecutionContext } from "ava";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../../src/api/generated/tswarm/v1/identity.js";
import { renewExpired } from "../../../src/daemon/identity/renew-certificate.js";
import { freshRoot } from "../../../src/manager/ca/cluster-root.js";
import { revokeNode } from "../../../src/manager/ca/remove-node.js";
import { recordRestore } from "../../../src/manager/state-restore.js";
import { GRACE_PERIOD_LABEL } from "../../../src/model/nodes/certificate-grace.js";
import { proveKey } from "../../../src/security/node-certificate/key-proof.js";
import type { NodeCertificate } from "../../../src/security/node-certificate/node-certificate.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { issueClientCertificate } from "../../../src/security/pki/issue.js";
import { parseCertificatePem } from "../../../src/security/pki/parse-certificate.js";
import { makeRootCa } from "../../../src/security/pki/root-ca.js";
import { TlsIdentity } from "../../../src/security/tls/tls-identity.js";
import { AuthorityBed } from "./authority-bed.js";

const DAY_MS = 86_400_000;

interface Member {
  readonly bed: AuthorityBed;
  readonly nodeId: string;
  /** What is on the node's disk. */
  disk: NodeCertificate;
}

async function member(t: ExecutionContext, role: "worker" | "manager" = "worker"): Promise<Member> {
  const bed = await AuthorityBed.start(t);
  const { nodeId, identity } = await bed.join(bed.tokens[role]);
  return { bed, nodeId, disk: identity.current! };
}

/** @returns the subject of the new certificate, or the reason why there is none */
function comeBack({ bed, disk }: Member, { csrPem, keyPem } = makeCsr()): Promise<string> {
  return renewExpired([`127.0.0.1:${bed.port}`], disk, { csr: Buffer.from(csrPem), keyPem }).then(
    ({ certificate }) => parseCertificatePem(certificate.toString()).subject.organizationalUnit!,
    ({ message }: Error) => message,
  );
}

const remove = ({ bed, nodeId }: Member) =>
  bed.store.update((tx) => revokeNode(tx, tx.get("node", nodeId)!, bed.clock.now()));

const period =
  (value: string) =>
  ({ bed }: Member) =>
    bed.updateCluster((cluster) => {
      const annotations = { ...cluster.spec!.annotations!, labels: { [GRACE_PERIOD_LABEL]: value } };
      return { ...cluster, spec: { ...cluster.spec!, annotations } };
    });

const autolock = ({ bed }: Member) =>
  bed.updateCluster((one) => ({ ...one, spec: { ...one.spec!, encryptionConfig: { autoLockManagers: true } } }));

function restore({ bed }: Member): Promise<void> {
  const restore = { id: "r", timeMs: bed.clock.now() + DAY_MS, isRehearsal: false };
  return recordRestore(bed.store, { restore, forget: async () => {} }, []);
}

function becomeClient(one: Member): void {
  const { id: clusterId, rootCa } = one.bed.cluster;
  const ca = { certificatePem: one.bed.rootPem, keyPem: rootCa!.caKey.toString() };
  const { csrPem: csr, keyPem } = makeCsr();
  const validity = { notBeforeMs: Date.now(), notAfterMs: Date.now() + DAY_MS };
  const certificatePem = issueClientCertificate({ ca, csr, clusterId, clientId: "ci", isReadOnly: false, ...validity });
  one.disk = { ...one.disk, certificatePem, keyPem };
}

const RENEWED = /^swarm-worker$/;
const nothing = () => undefined;

type Case = readonly [who: string, before: (one: Member) => unknown, days: number, outcome: RegExp, role?: "manager"];

const CASES: readonly Case[] = [
  ["a worker", nothing, 120, RENEWED],
  ["the agent of a manager", nothing, 120, RENEWED, "manager"],
  ["a worker at the end of the default period", nothing, 90 + 364, RENEWED],
  ["a worker beyond the default period", nothing, 90 + 366, /expired at \S+, .* --cert-grace-period is 8760h$/],
  ["a worker within a period of its operator", period("744h"), 120, RENEWED],
  ["a worker beyond a period of its operator", period("696h"), 120, /--cert-grace-period is 696h$/],
  ["a worker that has not expired, while it is off", period("off"), 89, RENEWED],
  ["a worker while it is off", period("off"), 91, /--cert-grace-period is off$/],
  ["a worker while the period cannot be read", period("1 year"), 91, /--cert-grace-period is 1 year$/],
  ["a replaced key", ({ bed, disk }) => bed.renew(new TlsIdentity(disk), NodeRole.WORKER), 120, /not the latest key/],
  ["a removed node", remove, 91, /was removed from swarm$/],
  ["a removed node that is forgotten", remove, 120, /not found/],
  ["a client", becomeClient, 120, /^node ci not found/],
  [
    "a node without a recorded key",
    ({ bed, nodeId }) => bed.updateNode(nodeId, (node) => ({ ...node, certificate: undefined })),
    120,
    /no record of the key/,
  ],
  ["a key from before a restore", restore, 120, /restored from a backup/],
  ["a worker with autolock", autolock, 120, RENEWED],
  ["the agent of a manager with autolock", autolock, 120, /autolock is on/, "manager"],
];

for (const [who, before, days, outcome, role] of CASES) {
  test.serial(`after ${days} days, ${who} is ${outcome === RENEWED ? "renewed" : "refused"}`, async (t) => {
    const one = await member(t, role);
    await before(one);
    one.bed.clock.sleep(days * DAY_MS);
    await one.bed.idle();
    const record = one.bed.node(one.nodeId)?.certificate;
    t.regex(await comeBack(one), outcome);
    t.is(one.bed.node(one.nodeId)?.certificate !== record, outcome === RENEWED);
  });
}

test.serial(
  "of two copies of a disk only one comes back, and it may repeat a request whose answer was lost",
  async (t) => {
    const one = await member(t);
    one.bed.clock.sleep(120 * DAY_MS);
    const requests = [makeCsr(), makeCsr()];
    const outcomes = await Promise.all(requests.map((request) => comeBack(one, request)));
    t.is(outcomes.filter((outcome) => RENEWED.test(outcome)).length, 1);
    for (const [at, request] of requests.entries()) t.is(await comeBack(one, request), outcomes[at]!);
  },
);

test.serial("a proof fits only its own request, and the recorded request proves nothing", async (t) => {
  const { bed, nodeId, disk } = await member(t);
  const { csr } = bed.node(nodeId)!.certificate!;
  const proof = proveKey(disk.keyPem, { clusterId: bed.cluster.id, nodeId, csr });
  for (const request of [
    { csr, signatures: [] },
    { csr, signatures: [Buffer.from("none")] },
    { csr: Buffer.from(makeCsr().csrPem), signatures: [proof] },
  ]) {
    const call = bed.call(bed.nobody, NodeIdentityService.renewExpired, { nodeId, ...request });
    await t.throwsAsync(call, { message: /not the latest key/ });
  }
});

test.serial("a removed manager is remembered until the root is rotated", async (t) => {
  const one = await member(t, "manager");
  const { bed, nodeId } = one;
  const isListedAfter = async (days: number) => {
    await bed.idle();
    bed.clock.sleep(days * DAY_MS);
    await bed.idle();
    return Object.hasOwn(bed.cluster.blacklistedCertificates, nodeId);
  };
  await remove(one);
  t.true(await isListedAfter(3000));
  const next = makeRootCa(bed.clock.now());
  await bed.updateCluster((cluster) => ({ ...cluster, rootCa: freshRoot(next.certificatePem, next.keyPem, 0) }));
  t.true(await isListedAfter(90));
  t.false(await isListedAfter(8));
});
