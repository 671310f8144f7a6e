import { EventEmitter } from "node:events";
import type { TLSSocket } from "node:tls";
import test from "ava";
import type { ApiError } from "../../../src/engine-api/route.js";
import { ClientAuthenticator } from "../../../src/engine-api/server/client-authenticator.js";
import type { NodeInfoCache } from "../../../src/engine-api/server/node-info-cache.js";
import { clientLabel } from "../../../src/model/labels/client-labels.js";
import type { Connection } from "../../../src/operations/connection.js";

test("a certificate is accepted as soon as it is issued, also while an older list is cached", async (t) => {
  const issued: string[] = [];
  const labelOf = (name: string) => clientLabel({ name, id: name, isReadOnly: false, expiresMs: Date.now() + 60_000 });
  const call = async () => ({
    clusters: [{ id: "cluster", spec: { annotations: { labels: Object.fromEntries(issued.map(labelOf)) } } }],
  });
  const authenticator = new ClientAuthenticator({
    facts: { isManager: async () => true } as NodeInfoCache,
    manager: { call } as unknown as Connection,
    server: { keyPem: "", certificatePem: "" },
    units: { full: "client", readOnly: "reader" },
  });
  const connectAs = (name: string): Promise<string> => {
    const getPeerCertificate = () => ({ subject: { O: "cluster", OU: "client", CN: name } });
    const socket = Object.assign(new EventEmitter(), { getPeerCertificate, destroy: () => undefined });
    t.teardown(() => void socket.emit("close"));
    return authenticator.authenticate(socket as unknown as TLSSocket);
  };
  for (const name of ["first", "second"]) {
    issued.push(name);
    t.is(await connectAs(name), "all");
  }
  await t.throwsAsync(connectAs("third"), { message: /was revoked or has expired/ });
});

const VALID = { O: "cluster", OU: "client", CN: "admin" };

for (const [what, subject, isManager, outcome] of [
  ["a client's certificate gives full access", VALID, true, "all"],
  ["a read-only certificate may read", { ...VALID, OU: "reader", CN: "viewer" }, true, "read"],
  ["a limited certificate is refused", { ...VALID, OU: "limited", CN: "viewer" }, true, 403],
  ["a node's certificate is refused", { ...VALID, OU: "swarm-manager" }, true, 403],
  ["another cluster's certificate is refused", { ...VALID, O: "other" }, true, 403],
  ["a certificate with more rights than its record is refused", { ...VALID, CN: "viewer" }, true, 403],
  ["a certificate whose record has expired is refused", { ...VALID, CN: "former" }, true, 403],
  ["a worker, which cannot know of revocations, accepts no certificate", VALID, false, 503],
] as const) {
  test(what, async (t) => {
    const labelOf = (name: string, isReadOnly: boolean, leftMs = 3_600_000) =>
      clientLabel({ name, id: name, isReadOnly, expiresMs: Date.now() + leftMs });
    const labels = Object.fromEntries([
      labelOf("admin", false),
      labelOf("viewer", true),
      labelOf("former", false, -5000),
    ]);
    const call = async () => ({ clusters: [{ id: "cluster", spec: { annotations: { labels } } }] });
    const authenticator = new ClientAuthenticator({
      facts: { isManager: async () => isManager } as NodeInfoCache,
      manager: { call } as unknown as Connection,
      server: { keyPem: "", certificatePem: "" },
      units: { full: "client", readOnly: "reader", limited: "limited" },
    });
    const socket = Object.assign(new EventEmitter(), { getPeerCertificate: () => ({ subject }), destroy: () => {} });
    t.teardown(() => void socket.emit("close"));
    const access = authenticator.authenticate(socket as unknown as TLSSocket);
    t.is(await access.catch(({ status }: ApiError) => status), outcome);
  });
}
