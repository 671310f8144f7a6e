/** Tests the agent's certificate over its lifetime: whom the agent asks for the next one, when, and what it reports when that fails. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Server, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { until as untilTrue } from "../../../scripts/fabric/poll.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService, type RenewCertificateRequest } from "../../../src/api/generated/tswarm/v1/identity.js";
import { AgentIdentity } from "../../../src/daemon/identity/agent-identity.js";
import { localAdmission } from "../../../src/rpc/admission.js";
import { partialService } from "../../../src/rpc/partial-service.js";
import { unary } from "../../../src/rpc/server-call.js";
import { StatusError, unavailable } from "../../../src/rpc/status-error.js";
import { CertificateStore } from "../../../src/security/node-certificate/certificate-store.js";
import { issueCertificate } from "../../../src/security/pki/issue.js";
import { makeRootCa } from "../../../src/security/pki/root-ca.js";
import { selfSignedCertificate } from "../../../src/security/pki/self-signed.js";
import { serverCredentials } from "../../../src/security/transport.js";
import { ManualClock } from "../../manager/manual-clock.js";
import { listen } from "../../rpc/listen.js";
import { Authority } from "../../security/authority.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const NODE = "agent".padEnd(25, "0");
const MANAGER = "manager".padEnd(25, "0");
const DAY_MS = 86_400_000;

type Answer = (request: RenewCertificateRequest) => { readonly certificate: string; readonly rootCa: string };

async function serve(t: ExecutionContext, address: string, answer: Answer, authority?: Authority): Promise<string> {
  const log = (line: string) => t.log(line);
  const isLocal = authority === undefined;
  const server = new Server(isLocal ? { interceptors: [localAdmission(address, log)] } : {});
  const renew = unary((request: RenewCertificateRequest) => {
    const { certificate, rootCa } = answer(request);
    return { certificate: Buffer.from(certificate), rootCa: Buffer.from(rootCa) };
  }, log);
  const built = { renew } as unknown as UntypedServiceImplementation;
  server.addService(NodeIdentityService, partialService(NodeIdentityService, built, log));
  const credentials = authority
    ? serverCredentials(authority.certificate(MANAGER, NodeRole.MANAGER))
    : serverCredentials(selfSignedCertificate({ dnsNames: ["swarm-manager"] }, Date.now()));
  const port = await listen(server, isLocal ? `unix:${address}` : address, credentials);
  t.teardown(() => server.forceShutdown());
  return isLocal ? address : `127.0.0.1:${port}`;
}

interface BedOptions {
  /** How long the node's certificate is still valid, ms; negative: it has expired. */
  readonly leftMs?: number;
  readonly managers?: readonly string[];
  readonly localManager?: string;
}

async function agent(t: ExecutionContext, authority: Authority, options: BedOptions) {
  const folder = temporaryDirectory(t);
  const clock = new ManualClock(Date.now());
  const store = CertificateStore.at(folder);
  const untilMs = clock.now() + (options.leftMs ?? 30 * DAY_MS);
  const certificate = authority.certificate(NODE, NodeRole.WORKER, { fromMs: clock.now() - DAY_MS, untilMs });
  await store.save(certificate);
  const lines: string[] = [];
  const wakes: (() => void)[] = [];
  const identity = new AgentIdentity(certificate, {
    store,
    localManager: () => options.localManager,
    managers: () => options.managers ?? [],
    clock,
    random: () => 0.5,
    log: (line) => {
      lines.push(line);
      for (const wake of wakes) wake();
    },
  });
  t.teardown(() => identity.stop());
  const until = (text: RegExp) =>
    new Promise<void>((resolve) => {
      let seen = 0;
      const look = () => {
        if (lines.some((line) => text.test(line))) return resolve();
        // A request may time out on a busy machine, and its retry is scheduled on the test's clock.
        const pauses = lines.slice(seen).flatMap((line) => /retrying in (\d+) s$/.exec(line)?.[1] ?? []);
        seen = lines.length;
        for (const seconds of pauses) setImmediate(() => clock.advance((Number(seconds) + 1) * 1000));
      };
      wakes.push(look);
      look();
    });
  return {
    identity,
    clock,
    lines,
    until,
    before: certificate,
    file: () => readFileSync(join(folder, "swarm-node.crt"), "utf8"),
  };
}

const signing =
  (authority: Authority, root = authority.root): Answer =>
  ({ role, csr }) => ({
    certificate: issueCertificate({
      ca: root,
      csr,
      nodeId: NODE,
      role,
      clusterId: authority.clusterId,
      // The agent's clock stands still, while a busy machine takes seconds to get here.
      notBeforeMs: Date.now() - DAY_MS,
      notAfterMs: Date.now() + 60 * DAY_MS,
    }),
    rootCa: root.certificatePem,
  });

test("the certificate is renewed when due by any reachable manager, and presented from then on", async (t) => {
  const authority = new Authority();
  const busy = await serve(
    t,
    "127.0.0.1:0",
    () => {
      throw unavailable("nobody leads");
    },
    authority,
  );
  const good = await serve(t, "127.0.0.1:0", signing(authority), authority);
  const { identity, clock, until, before, file } = await agent(t, authority, { managers: ["127.0.0.1:1", busy, good] });
  identity.start();
  t.is(identity.tls.current?.certificatePem, before.certificatePem);
  // Advance the clock in one jump: the renewal request takes real time, and must not time out on the test's clock.
  clock.sleep(20 * DAY_MS);
  await until(/^this node's certificate is valid until /);
  t.not(identity.certificate.certificatePem, before.certificatePem);
  t.is(identity.tls.current?.certificatePem, identity.certificate.certificatePem);
  t.is(file(), identity.certificate.certificatePem);
});

test("a rotation request causes one renewal, however often it is repeated", async (t) => {
  const authority = new Authority();
  let asked = 0;
  const address = await serve(
    t,
    "127.0.0.1:0",
    (request) => {
      asked++;
      return signing(authority)(request);
    },
    authority,
  );
  const { identity, until, before } = await agent(t, authority, { managers: [address] });
  identity.start();
  const rotate = Node.fromPartial({
    id: NODE,
    certificate: { status: { state: Issuance.ROTATE }, certificate: Buffer.from(before.certificatePem) },
  });
  identity.onNode(Node.fromPartial({ id: NODE, certificate: { status: { state: Issuance.ISSUED } } }));
  identity.onNode(rotate);
  identity.onNode(rotate);
  await until(/^this node's certificate is valid until /);
  identity.onNode(rotate);
  t.is(asked, 1);
});

test("a manager's certificate from Docker's CA is accepted, and replaced after a demotion", async (t) => {
  const authority = new Authority();
  let role = NodeRole.MANAGER;
  const address = await serve(t, "127.0.0.1:0", ({ csr }) => signing(authority)({ role, csr }), authority);
  const { identity, until, lines } = await agent(t, authority, { managers: [address] });
  identity.start();
  identity.onNode(Node.fromPartial({ id: NODE, role, certificate: { status: { state: Issuance.ROTATE } } }));
  await until(/^this node's certificate is valid until /);
  t.is(identity.tls.subject?.organizationalUnit, "swarm-manager");
  lines.length = 0;
  role = NodeRole.WORKER;
  identity.onNode(Node.fromPartial({ id: NODE, role }));
  await until(/^this node's certificate is valid until /);
  t.is(identity.tls.subject?.organizationalUnit, "swarm-worker");
});

test("new trust roots are adopted, and a certificate that none of them signed is renewed", async (t) => {
  const authority = new Authority();
  const next = makeRootCa(Date.now());
  const address = await serve(t, "127.0.0.1:0", signing(authority, next), authority);
  const { identity, until, before } = await agent(t, authority, { managers: [address] });
  identity.start();
  const both = `${authority.root.certificatePem}${next.certificatePem}`;
  identity.onRoots(both);
  await untilTrue("both roots are trusted", () => identity.tls.current?.rootPem === both);
  t.is(identity.certificate.certificatePem, before.certificatePem);
  identity.onRoots(next.certificatePem);
  await until(/^this node's certificate is valid until /);
  t.is(identity.certificate.rootPem, next.certificatePem);
});

test("an expired certificate is reported with a remedy, and is rejected by managers", async (t) => {
  const authority = new Authority();
  const { identity, lines, until } = await agent(t, authority, { leftMs: -1000, managers: ["127.0.0.1:1"] });
  identity.start();
  t.regex(
    identity.problem ?? "",
    /^this node's certificate has expired \(\S+\); .*"tsctl leave" and join again with a token$/,
  );
  await until(/retrying in \d+ s$/);
  t.is(lines[0], identity.problem);
});

test("an expired certificate is renewed by the local manager, if there is one", async (t) => {
  const authority = new Authority();
  const folder = temporaryDirectory(t);
  const localManager = await serve(t, join(folder, "control.sock"), signing(authority));
  const { identity, until } = await agent(t, authority, { leftMs: -1000, localManager });
  identity.start();
  await until(/^this node's certificate is valid until /);
  t.is(identity.problem, undefined);
});

test("the manager's certificate is requested with the agent's identity, and a rejection is passed on", async (t) => {
  const authority = new Authority();
  const { identity } = await agent(t, authority, {
    managers: [
      await serve(
        t,
        "127.0.0.1:0",
        ({ role }) => {
          throw new StatusError(status.PERMISSION_DENIED, `no role ${role}`);
        },
        authority,
      ),
    ],
  });
  await t.throwsAsync(identity.issueManagerCertificate(Buffer.from("csr")), {
    name: "StatusError",
    message: "no role 1",
  });
});
