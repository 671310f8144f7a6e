/** Tests the first call of a joining node: what it verifies, what it sends, and how it handles a refusal. */
import { Server, ServerCredentials, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { CAService, NodeCAService } from "../../../src/api/generated/docker/swarmkit/v1/ca.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../../src/api/generated/tswarm/v1/identity.js";
import { type JoinOptions, joinCluster } from "../../../src/daemon/identity/join-cluster.js";
import { partialService } from "../../../src/rpc/partial-service.js";
import { unary } from "../../../src/rpc/server-call.js";
import { StatusError, unavailable } from "../../../src/rpc/status-error.js";
import { issueCertificate } from "../../../src/security/pki/issue.js";
import { joinToken } from "../../../src/security/pki/join-token.js";
import { parseCertificatePem } from "../../../src/security/pki/parse-certificate.js";
import type { TlsIdentity } from "../../../src/security/tls/tls-identity.js";
import { listen } from "../../rpc/listen.js";
import { Authority, CLUSTER } from "../../security/authority.js";

const NODE = "joiner".padEnd(25, "0");
const MANAGER = "manager".padEnd(25, "0");
const DAY_MS = 86_400_000;

interface Manager {
  readonly address: string;
  /** The join tokens that the manager has received. */
  readonly tokens: string[];
}

interface Behaviour {
  /** The TLS identity that the manager presents. */
  readonly identity: TlsIdentity;
  /** The root certificate that the manager returns. */
  readonly rootPem: string;
  readonly join?: (csr: string, token: string) => { readonly certificate: string; readonly rootPem: string };
  /** Issues a certificate the way SwarmKit's managers do. */
  readonly issue?: (csr: string) => string;
}

/** Starts a fake manager on a real port, with only the calls that a joining node makes. */
async function manager(t: ExecutionContext, { identity, rootPem, join, issue }: Behaviour): Promise<Manager> {
  const tokens: string[] = [];
  const log = (line: string) => t.log(line);
  const server = new Server();
  const add = (definition: typeof CAService | typeof NodeCAService | typeof NodeIdentityService, built: object) =>
    server.addService(definition, partialService(definition, built as UntypedServiceImplementation, log));
  add(CAService, { getRootCaCertificate: unary(() => ({ certificate: Buffer.from(rootPem) }), log) });
  let issued = "";
  const swarmKit = {
    issueNodeCertificate: unary(({ csr, token }: { csr: Buffer; token: string }) => {
      tokens.push(token);
      issued = issue!(csr.toString());
      return { nodeId: NODE, nodeMembership: 1 };
    }, log),
    nodeCertificateStatus: unary(
      () => ({
        status: { state: Issuance.ISSUED, err: "" },
        certificate: { role: NodeRole.WORKER, csr: Buffer.alloc(0), certificate: Buffer.from(issued), cn: NODE },
      }),
      log,
    ),
  };
  if (issue) add(NodeCAService, swarmKit);
  const identityService = {
    join: unary(({ csr, token }: { csr: Buffer; token: string }) => {
      tokens.push(token);
      const { certificate, rootPem: roots } = join!(csr.toString(), token);
      const managers = [{ peer: { nodeId: MANAGER, addr: "10.0.0.1:2377" }, weight: 1 }];
      return { nodeId: NODE, role: 1, certificate: Buffer.from(certificate), rootCa: Buffer.from(roots), managers };
    }, log),
  };
  if (join) add(NodeIdentityService, identityService);
  const { certificatePem, keyPem } = identity.current!;
  const pair = { cert_chain: Buffer.from(certificatePem), private_key: Buffer.from(keyPem) };
  const port = await listen(server, "127.0.0.1:0", ServerCredentials.createSsl(null, [pair], false));
  t.teardown(() => server.forceShutdown());
  return { address: `127.0.0.1:${port}`, tokens };
}

const options = (t: ExecutionContext, token: string, ...addresses: readonly string[]): JoinOptions => ({
  token,
  addresses,
  availability: 0,
  random: () => 0,
  log: (line) => t.log(line),
});

function signed(authority: Authority, csr: string, nodeId = NODE, role = NodeRole.WORKER): string {
  const { clusterId, root } = authority;
  const times = { notBeforeMs: Date.now() - 1000, notAfterMs: Date.now() + DAY_MS };
  return issueCertificate({ ca: root, csr, nodeId, role, clusterId, ...times });
}

const honest = (authority: Authority): Behaviour => ({
  identity: authority.manager(MANAGER),
  rootPem: authority.root.certificatePem,
  join: (csr) => ({ certificate: signed(authority, csr), rootPem: authority.root.certificatePem }),
});

test("a node that has a token gets an id, a certificate of its own key, roots and managers", async (t) => {
  const authority = new Authority();
  const token = joinToken(authority.root.certificatePem);
  const { address, tokens } = await manager(t, honest(authority));
  const joined = await joinCluster(options(t, token, "127.0.0.1:1", address));
  t.like(joined, { nodeId: NODE, role: NodeRole.MANAGER, managers: [{ nodeId: MANAGER, address: "10.0.0.1:2377" }] });
  t.like(parseCertificatePem(joined.certificate.certificatePem).subject, { commonName: NODE, organization: CLUSTER });
  t.regex(joined.certificate.keyPem, /^-----BEGIN PRIVATE KEY-----/);
  t.deepEqual(tokens, [token]);
});

test("the token is not sent to a manager with a different root", async (t) => {
  const authority = new Authority();
  const fake = new Authority();
  const token = joinToken(authority.root.certificatePem);
  const { address, tokens } = await manager(t, honest(fake));
  await t.throwsAsync(joinCluster(options(t, token, address)), {
    name: "ForeignClusterError",
    message:
      /^remote CA does not match fingerprint\. Expected: [0-9a-f]{64}; the manager at 127\.0\.0\.1:\d+ belongs to a different cluster/,
  });
  t.deepEqual(tokens, []);
});

test("the token is not sent to a server that presents the right root without a key certified by it", async (t) => {
  const authority = new Authority();
  const fake = new Authority();
  const { certificatePem: rootPem } = authority.root;
  const token = joinToken(rootPem);
  const imposter = await manager(t, { ...honest(fake), rootPem });
  const real = await manager(t, honest(authority));
  const joined = await joinCluster(options(t, token, imposter.address, real.address));
  t.is(joined.nodeId, NODE);
  t.deepEqual(imposter.tokens, []);
  t.deepEqual(real.tokens, [token]);
});

test("the token is not sent to a worker that impersonates a manager", async (t) => {
  const authority = new Authority();
  const token = joinToken(authority.root.certificatePem);
  const worker = await manager(t, { ...honest(authority), identity: authority.worker(NODE) });
  const real = await manager(t, honest(authority));
  await joinCluster(options(t, token, worker.address, real.address));
  t.deepEqual(worker.tokens, []);
});

const answers: readonly (readonly [string, (authority: Authority, csr: string) => string, RegExp])[] = [
  ["another node's", (authority, csr) => signed(authority, csr, MANAGER), /of node |manager0|names/],
  ["a manager's", (authority, csr) => signed(authority, csr, NODE, NodeRole.MANAGER), /swarm-manager|role/],
  [
    "for another key",
    (authority) => authority.certificate(NODE, NodeRole.WORKER).certificatePem,
    /does not match this node's private key/,
  ],
  ["of another root", (_, csr) => signed(new Authority(), csr), /does not chain to a trusted root/],
];

for (const [title, certificate, message] of answers) {
  test(`a certificate that is ${title} is not taken`, async (t) => {
    const authority = new Authority();
    const { certificatePem: rootPem } = authority.root;
    const join = (csr: string) => ({ certificate: certificate(authority, csr), rootPem });
    const { address } = await manager(t, { ...honest(authority), join });
    await t.throwsAsync(joinCluster(options(t, joinToken(rootPem), address)), { name: "CertificateError", message });
  });
}

test("a rejection of the token is reported verbatim, without retries", async (t) => {
  const authority = new Authority();
  const token = joinToken(authority.root.certificatePem);
  const words = "A valid join token is necessary to join this cluster";
  const join = () => {
    throw new StatusError(status.INVALID_ARGUMENT, words);
  };
  const { address, tokens } = await manager(t, { ...honest(authority), join });
  await t.throwsAsync(joinCluster(options(t, token, address)), { name: "StatusError", message: words });
  t.is(tokens.length, 1);
});

test("a throttled join is retried with the same key", async (t) => {
  const authority = new Authority();
  const keys = new Set<string>();
  let left = 2;
  const join = (csr: string) => {
    keys.add(csr);
    if (left-- > 0) throw unavailable("the leader is away");
    return { certificate: signed(authority, csr), rootPem: authority.root.certificatePem };
  };
  const { address, tokens } = await manager(t, { ...honest(authority), join });
  await joinCluster(options(t, joinToken(authority.root.certificatePem), address));
  t.is(tokens.length, 3);
  t.is(keys.size, 1);
});

test("joining a SwarmKit manager falls back to SwarmKit's RPCs", async (t) => {
  const authority = new Authority();
  const { certificatePem: rootPem } = authority.root;
  const behaviour = { identity: authority.manager(MANAGER), rootPem, issue: (csr: string) => signed(authority, csr) };
  const { address, tokens } = await manager(t, behaviour);
  const joined = await joinCluster(options(t, joinToken(rootPem), address));
  t.like(joined, { nodeId: NODE, role: NodeRole.WORKER, certificate: { rootPem } });
  t.is(tokens.length, 1);
});

test("a malformed token is neither echoed nor sent", async (t) => {
  const error = await t.throwsAsync(joinCluster(options(t, "SWMTKN-1-secret", "127.0.0.1:1")), {
    name: "JoinTokenError",
  });
  t.false(error?.message.includes("secret"));
});
