/** Tests TLS with peers that behave as dockerd does: they negotiate no protocol, and present a root that Go has cross-signed. */
import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { connect as connectHttp2, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { connect, createServer } from "node:tls";
import test, { type ExecutionContext } from "ava";
import { CAService } from "../../../src/api/generated/docker/swarmkit/v1/ca.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Channel } from "../../../src/client/rpc/channel.js";
import { callUnary, openChannel } from "../../../src/rpc/client-call.js";
import type { NodeCertificate } from "../../../src/security/node-certificate/node-certificate.js";
import { authorityKeyIdentifier } from "../../../src/security/pki/extensions.js";
import { parseCertificatePem } from "../../../src/security/pki/parse-certificate.js";
import { signCertificate } from "../../../src/security/pki/sign-certificate.js";
import { TlsIdentity, verifyingCredentials } from "../../../src/security/tls/tls-identity.js";
import { skipVerifyCredentials } from "../../../src/security/transport.js";
import { Authority } from "../authority.js";
import { MANAGER, RemoteBed } from "../remote-bed.js";

const TIMEOUT_MS = 60_000;
/** A gRPC frame with an empty message. */
const EMPTY = Buffer.alloc(5);
const { path } = CAService.getRootCaCertificate;

/** Answers every call with an empty message, over TLS without ALPN. @returns the port */
async function serveWithoutAlpn(t: ExecutionContext, { certificatePem, keyPem }: NodeCertificate): Promise<number> {
  const http2 = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => undefined).resume();
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(EMPTY);
  });
  const server = createServer({ cert: certificatePem, key: keyPem }, (socket) => {
    http2.emit("connection", Object.assign(socket, { alpnProtocol: "h2" }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("a client that offers no protocol is served", async (t) => {
  const bed = await RemoteBed.start(t);
  const socket = connect({ host: "127.0.0.1", port: bed.port, rejectUnauthorized: false });
  const session = connectHttp2("https://swarm-manager", { createConnection: () => socket });
  t.teardown(() => session.destroy());
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  const [trailers] = await once(stream.end(EMPTY).resume(), "trailers");
  t.is(trailers["grpc-status"], "0");
});

test("every client can call a server that names no protocol", async (t) => {
  const authority = new Authority();
  const roots = authority.root.certificatePem;
  const port = await serveWithoutAlpn(t, authority.certificate(MANAGER, NodeRole.MANAGER));
  for (const credentials of [
    authority.worker("w").channelCredentials(),
    verifyingCredentials(roots),
    skipVerifyCredentials(),
  ]) {
    const client = openChannel(`dns:127.0.0.1:${port}`, credentials, true);
    t.teardown(() => client.close());
    await t.notThrowsAsync(callUnary(client, CAService.getRootCaCertificate, {}, { timeoutMs: TIMEOUT_MS }));
  }
  const channel = new Channel({ kind: "tcp", host: "127.0.0.1", port }, { roots });
  t.teardown(() => channel.close());
  t.is((await channel.call(path, Buffer.alloc(0), TIMEOUT_MS)).message.length, 0);
});

/** Cross-signs as Go does between roots of one name. @param namesItself whether the new root has an authority key identifier, which Go copies */
function crossSigned(next: Authority, signer: Authority, namesItself = false): string {
  const root = parseCertificatePem(next.root.certificatePem);
  const extensions = [
    ...root.extensions.values(),
    ...(namesItself ? [authorityKeyIdentifier(root.subjectKeyId!)] : []),
  ];
  const contents = {
    ...root,
    subject: root.subjectDer,
    issuer: root.subjectDer,
    publicKey: root.publicKeyDer,
    extensions,
  };
  return signCertificate(contents, createPrivateKey(signer.root.keyPem));
}

/** Returns a certificate of the next root for a node that still trusts the old one alone. */
function rotated(certificate: NodeCertificate, intermediatePem: string, old: Authority): NodeCertificate {
  return {
    ...certificate,
    certificatePem: certificate.certificatePem + intermediatePem,
    rootPem: old.root.certificatePem,
  };
}

for (const namesItself of [false, true]) {
  test(`a cross-signed root ${namesItself ? "that names its own" : "that names no"} key is trusted both ways`, async (t) => {
    const bed = await RemoteBed.start(t);
    const old = bed.authority;
    const next = new Authority();
    const intermediatePem = crossSigned(next, old, namesItself);
    const renewed = new TlsIdentity(rotated(next.certificate("w", NodeRole.WORKER), intermediatePem, old));
    // Later connections resume the session of the first, where that is possible.
    const connectThrice = async (identity: TlsIdentity) => {
      for (let i = 0; i < 3; i++) t.is(await bed.heartbeat(bed.client(identity.channelCredentials())), "OK");
    };
    await connectThrice(renewed);
    bed.identity.replace(rotated(next.certificate(MANAGER, NodeRole.MANAGER), intermediatePem, old));
    await connectThrice(old.worker("w"));
    const joining = bed.client(verifyingCredentials(old.root.certificatePem));
    t.is(await bed.call(joining, CAService.getRootCaCertificate, {}), "OK");
  });
}

test("a cross-signed root excuses no other fault of a certificate", async (t) => {
  const bed = await RemoteBed.start(t);
  const old = bed.authority;
  const next = new Authority();
  const stranger = new Authority();
  const intermediatePem = crossSigned(next, old);
  const expired = { fromMs: Date.now() - 120_000, untilMs: Date.now() - 60_000 };
  const invalid = [
    rotated(next.certificate(MANAGER, NodeRole.MANAGER), crossSigned(next, stranger), old),
    rotated(next.certificate(MANAGER, NodeRole.MANAGER), next.root.certificatePem, old),
    rotated(stranger.certificate(MANAGER, NodeRole.MANAGER), intermediatePem, old),
    rotated(next.certificate(MANAGER, NodeRole.MANAGER, expired), intermediatePem, old),
  ];
  const heartbeat = (identity: TlsIdentity) => bed.heartbeat(bed.client(identity.channelCredentials()));
  for (const certificate of invalid) t.regex(await heartbeat(new TlsIdentity(certificate)), /^UNAVAILABLE/);
  const misnamed = [
    next.certificate(MANAGER, NodeRole.WORKER),
    new Authority("another", next.root).certificate(MANAGER, NodeRole.MANAGER),
  ].map((certificate) => rotated(certificate, intermediatePem, old));
  const worker = old.worker("w");
  for (const certificate of [...invalid, ...misnamed]) {
    bed.identity.replace(certificate);
    // The second connection must not resume a session that was rejected.
    for (let i = 0; i < 2; i++) t.regex(await heartbeat(worker), /^UNAVAILABLE/);
  }
  t.deepEqual(bed.seen, []);
});
