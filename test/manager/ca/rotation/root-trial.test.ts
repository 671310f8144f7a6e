/** Tests that a manager stores no root and no external CA whose certificates fail real handshakes. */
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../../src/api/generated/docker/swarmkit/v1/control.js";
import { CAConfig, NodeRole } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import { InitClusterRequest } from "../../../../src/api/generated/tswarm/v1/node.js";
import { freshRoot } from "../../../../src/manager/ca/cluster-root.js";
import type { CertifiedKey } from "../../../../src/security/pki/private-key.js";
import { makeRootCa } from "../../../../src/security/pki/root-ca.js";
import { NAME_CONSTRAINT, rootWith } from "../../../security/pki/constrained-root.js";
import { foreignRoot, OpenSsl, P384, P521, RSA } from "../../../security/pki/openssl.js";
import { agentIdentity } from "../../admitted-nodes.js";
import { ManagerGroup, type ManagerHost } from "../../manager-group.js";
import { CFSSL_CONFIG, CfsslServer } from "../external/cfssl-server.js";
import { freePort } from "../external/free-port.js";

type PartialConfig = Parameters<typeof CAConfig.fromPartial>[0];

const given = ({ certificatePem, keyPem }: CertifiedKey) => ({
  signingCaCert: Buffer.from(certificatePem),
  signingCaKey: Buffer.from(keyPem),
});

async function update(host: ManagerHost, config: PartialConfig): Promise<void> {
  const { id, meta, spec } = host.cluster!;
  const caConfig = CAConfig.fromPartial({ ...spec!.caConfig, ...config });
  const request = { clusterId: id, clusterVersion: meta?.version, spec: { ...spec!, caConfig }, rotation: undefined };
  await host.call(ControlService.updateCluster, request);
}

async function refused(t: ExecutionContext, host: ManagerHost, config: PartialConfig, message: RegExp): Promise<void> {
  const { rootCa, spec } = host.cluster!;
  await t.throwsAsync(update(host, config), { code: status.INVALID_ARGUMENT, message });
  t.deepEqual([host.cluster!.rootCa, host.cluster!.spec], [rootCa, spec], "nothing is stored");
}

/** Starts a manager without an agent, so that no rotation finishes. */
async function started(t: ExecutionContext, root?: CertifiedKey): Promise<ManagerHost> {
  const bootstrap = InitClusterRequest.fromPartial({ spec: { caConfig: root ? given(root) : {} } });
  const leader = await (await ManagerGroup.start(t, 1, { bootstrap })).leader();
  // Its first writes would conflict with an update.
  await leader.manager.idle();
  return leader;
}

test("a root whose certificates OpenSSL rejects is refused, with OpenSSL's reason", async (t) => {
  const openssl = new OpenSsl(t);
  const host = await started(t);
  const rows: readonly (readonly [string, RegExp])[] = [
    [NAME_CONSTRAINT, /new root CA fail a TLS handshake \(permitted subtree violation\)/],
    ["nameConstraints=excluded;DNS:swarm-worker", /\(excluded subtree violation\)/],
    ["nameConstraints=excluded;DNS:swarm-ca", /\(excluded subtree violation\)/],
    [
      "nameConstraints=permitted;DNS:swarm-manager,permitted;DNS:swarm-worker,permitted;DNS:swarm-ca",
      /permitted subtree/,
    ],
    ["extendedKeyUsage=serverAuth", /certificate purpose, as a client\)/],
    ["extendedKeyUsage=clientAuth", /certificate purpose, as a server\)/],
    ["extendedKeyUsage=critical,codeSigning", /certificate purpose\)/],
    ["extendedKeyUsage=anyExtendedKeyUsage", /certificate purpose\)/],
    // OpenSSL cannot read this name constraint, and distrusts the whole certificate.
    ["2.5.29.30=DER:0500", /new root CA fail a TLS handshake/],
  ];
  for (const [extension, message] of rows) await refused(t, host, given(rootWith(openssl, [extension])), message);
  // Nodes verify a cross-signed root with their own code when both roots have one name.
  await refused(t, host, given(rootWith(openssl, [NAME_CONSTRAINT], "/CN=swarm-ca")), /permitted subtree violation/);
  const short = ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:1024"];
  await refused(t, host, given(foreignRoot(openssl, { key: short })), /must have 2048 to 8192 bits/);
  await refused(t, host, given(foreignRoot(openssl, { digest: "-sha1" })), /unsupported signature algorithm/);
});

test("roots that work are accepted", async (t) => {
  const openssl = new OpenSsl(t);
  const host = await started(t);
  const roots = [
    ...[P384, P521, RSA].map((key) => foreignRoot(openssl, { key })),
    rootWith(openssl, ["nameConstraints=excluded;DNS:example.com"]),
    rootWith(openssl, ["extendedKeyUsage=serverAuth,clientAuth"]),
    rootWith(openssl, ["basicConstraints=critical,CA:TRUE,pathlen:0"]),
    rootWith(openssl, [], "/CN=swarm-ca"),
  ];
  for (const root of roots) {
    await update(host, given(root));
    t.is(host.cluster!.rootCa!.rootRotation?.caCert.toString(), root.certificatePem);
  }
});

test("a root that works alone is refused if the path through the current root does not", async (t) => {
  const openssl = new OpenSsl(t);
  const host = await started(t, rootWith(openssl, ["nameConstraints=excluded;DNS:example.com"]));
  const next = rootWith(openssl, ["subjectAltName=DNS:ca.example.com"], "/CN=Next Root");
  await refused(t, host, given(next), /with nodes that trust only the current root \(excluded subtree violation\)/);
});

test("a root is refused if OpenSSL would take it for the current one", async (t) => {
  const openssl = new OpenSsl(t);
  const withoutIds = ["subjectKeyIdentifier=none", "authorityKeyIdentifier=none"];
  const host = await started(t, rootWith(openssl, withoutIds));
  await refused(t, host, given(rootWith(openssl, withoutIds)), /while nodes trust both roots .* another subject/);
});

test("no cluster begins with such a root", async (t) => {
  await t.throwsAsync(started(t, rootWith(new OpenSsl(t), [NAME_CONSTRAINT])), {
    message: /permitted subtree violation/,
  });
});

test("a stored root that fails prevents neither other changes nor its replacement", async (t) => {
  const bad = rootWith(new OpenSsl(t), [NAME_CONSTRAINT]);
  const host = await started(t);
  await host.manager.store.update((tx) =>
    tx.update("cluster", { ...tx.all("cluster")[0]!, rootCa: freshRoot(bad.certificatePem, bad.keyPem, 0) }),
  );
  await update(host, { nodeCertExpiry: { seconds: 7200 } });
  await update(host, given(bad));
  await update(host, { forceRotate: 1 });
  t.truthy(host.cluster!.rootCa!.rootRotation);
  t.true(host.logged.some((line) => line.includes("the current root CA fails TLS handshakes")));
});

test("each new external CA signs trial certificates, and those that are stored are not asked again", async (t) => {
  const openssl = new OpenSsl(t);
  const host = await started(t);
  const member = agentIdentity(host.manager.store, host.nodeId, NodeRole.MANAGER).current!;
  const at = (root: CertifiedKey, ...urls: readonly string[]) => ({
    externalCas: urls.map((url) => ({ url, caCert: Buffer.from(root.certificatePem) })),
  });
  const rotation = (root: CertifiedKey, ...urls: readonly string[]) => ({
    signingCaCert: Buffer.from(root.certificatePem),
    ...at(root, ...urls),
  });

  // The CA's own server certificate is valid under this root, so it counts as reachable.
  const bad = rootWith(openssl, ["extendedKeyUsage=serverAuth"]);
  const ofBad = await CfsslServer.start(t, bad, member);
  await refused(t, host, rotation(bad, ofBad.url), /from the external CA https:\S+ fail a TLS handshake .*as a client/);

  const root = makeRootCa(Date.now(), { commonName: "outside" });
  const withUsages = (...usages: readonly string[]) =>
    CfsslServer.start(t, root, member, { signing: { default: { ...CFSSL_CONFIG.signing.default, usages } } });
  const unsigning = await withUsages("key encipherment", "server auth", "client auth");
  await refused(t, host, rotation(root, unsigning.url), /from the external CA https:\S+ fail a TLS handshake/);
  const forServers = await withUsages("signing", "server auth");
  await refused(t, host, rotation(root, forServers.url), /trial certificate: .*wrong extended key usage/);

  // The manager goes on to present a certificate of the new root.
  const good = await CfsslServer.start(t, root, { ...member, rootPem: member.rootPem + root.certificatePem });
  const nobody = `https://127.0.0.1:${await freePort()}/api/v1/cfssl/sign`;
  await refused(t, host, rotation(root, good.url, nobody), /cannot get a trial certificate: .*ECONNREFUSED/);
  await update(host, rotation(root, good.url));
  await refused(t, host, at(root, good.url, unsigning.url), /from the external CA https:\S+ fail a TLS handshake/);

  await host.manager.store.update((tx) => {
    const cluster = tx.all("cluster")[0]!;
    const caConfig = CAConfig.fromPartial({ ...cluster.spec!.caConfig, ...at(root, good.url, nobody) });
    tx.update("cluster", { ...cluster, spec: { ...cluster.spec!, caConfig } });
  });
  await t.notThrowsAsync(update(host, { nodeCertExpiry: { seconds: 7200 } }));
});
