/** Client certificates of a manager in this process. */
import type { Client } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import { ClientCertificatesService } from "../../src/api/generated/tswarm/v1/client.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { TlsIdentity } from "../../src/security/tls/tls-identity.js";
import type { TestCluster } from "./test-cluster.js";

/** The limited certificate is for the stack shop. */
export type ClientKind = "client" | "reader" | "limited";

export async function clientIdentity(cluster: TestCluster, name: ClientKind): Promise<TlsIdentity> {
  const { csrPem, keyPem } = makeCsr();
  const expiry = { seconds: 15 * 365 * 86_400, nanos: 0 };
  const request = { name, csr: Buffer.from(csrPem), readOnly: name === "reader", expiry };
  const { certificate, roots } = await (name === "limited"
    ? cluster.call(ClientCertificatesService.issueLimited, { ...request, stack: "shop", services: [] })
    : cluster.call(ClientCertificatesService.issue, request));
  return new TlsIdentity({ certificatePem: certificate.toString(), keyPem, rootPem: roots.toString() });
}

/** Connects with a new certificate, whose name is its kind. */
export async function connectAs(t: ExecutionContext, cluster: TestCluster, kind: ClientKind): Promise<Client> {
  const credentials = (await clientIdentity(cluster, kind)).channelCredentials();
  const client = openChannel(`dns:127.0.0.1:${cluster.manager.remotePort}`, credentials, true);
  t.teardown(() => client.close());
  return client;
}
