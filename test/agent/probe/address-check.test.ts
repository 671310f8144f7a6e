import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import test from "ava";
import { tryPort, tryRoute } from "../../../src/agent/probe/address-check.js";
import { AddressAnswer_Outcome as Outcome } from "../../../src/api/generated/tswarm/v1/address_check.js";
import { selfSignedCertificate } from "../../../src/security/pki/self-signed.js";

test("a request ends at the headers, and tells a certificate for another name", async (t) => {
  const { certificatePem, keyPem } = selfSignedCertificate({ commonName: "a", dnsNames: ["shop.test"] }, Date.now());
  const server = createServer({ cert: certificatePem, key: keyPem }, ({ url, socket }, response) => {
    if (url === "/") response.writeHead(500).write("an endless body");
    if (url === "/close") socket.destroy();
  });
  t.teardown(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const get = (url: string, waitMs = 60_000) => tryRoute(new URL(url), port, waitMs);
  t.true((await get("https://shop.test/")).notAfterMs > Date.now());
  t.like(await get("https://other.test/"), { outcome: Outcome.ANSWERED, status: 500, notAfterMs: 0 });
  t.like(await get("https://shop.test/close"), { outcome: Outcome.CLOSED });
  t.like(await get("https://shop.test/hang", 10), { outcome: Outcome.LATE });
  t.like(await tryPort("127.0.0.1", port), { outcome: Outcome.ANSWERED });
  await once(server.close(), "close");
  t.like(await get("https://shop.test/"), { outcome: Outcome.REFUSED });
});
