/**
 * A program that stands in for the internet on the laptop of machines.ts: the name server, Let's Encrypt by way of pebble, Cloudflare's API, and the
 * receivers of notifications. In FOLDER, it writes roots.pem for the hosts when it is ready, and appends notifications to the file received.
 *
 * usage: internet.js OWN-ADDRESS ADDRESS-OF-THE-SITES FOLDER
 */
import { appendFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:https";
import { text } from "node:stream/consumers";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { cloudflareListener } from "../https/cloudflare-server.js";
import type { DnsRecord } from "../https/nsd.js";
import { startPebble } from "../https/pebble.js";
import { withOwnDomain } from "./examples.js";

const CLOUDFLARE = "api.cloudflare.com";
const RECEIVERS = ["ntfy.sh", "hc-ping.com"];
const SERVERS = [...RECEIVERS, CLOUDFLARE, "acme-v02.api.letsencrypt.org", "acme-staging-v02.api.letsencrypt.org"];
const SITES = ["shop", "staging", "www", "nas", "wiki", "reader"].map((name) => `${name}.example.com`);

const [address = "", sitesAddress = "", folder = ""] = process.argv.slice(2);
const pebble = await startPebble({ address, validitySeconds: 90 * 86_400 });
for (const name of SERVERS) await pebble.setAddresses(name, [address]);
for (const name of [...SITES, "wiki.apps.internal"]) await pebble.setAddresses(withOwnDomain(name), [sitesAddress]);

let records: readonly DnsRecord[] = [];
const cloudflare = cloudflareListener({
  token: "token-of-the-guide-with-forty-characters",
  zones: [withOwnDomain("example.com")],
  records: () => records,
  change(record, isPresent) {
    records = isPresent ? [...records, record] : records.filter((one) => one !== record);
    const values = records.filter(({ name }) => name === record.name).map(({ data }) => data.slice(1, -1));
    return pebble.setTexts(record.name, values);
  },
});

const subject = { organization: "test", organizationalUnit: "guides", commonName: "internet", dnsNames: SERVERS };
const { certificatePem, keyPem } = selfSignedCertificate(subject, Date.now());
const roots = `${certificatePem}\n${await pebble.issuingRoot()}`;
createServer({ cert: certificatePem, key: keyPem }, async (call, response) => {
  const { method, headers, url } = call;
  if (headers.host === CLOUDFLARE) return cloudflare(call, response);
  if (RECEIVERS.includes(headers.host!)) {
    const body = (await text(call)).replaceAll("\\n", "\n");
    appendFileSync(`${folder}/received`, `${headers.host}${url} ${headers.title}\n${body}\n`);
    return response.end();
  }
  const path = url === "/directory" ? "/dir" : url;
  const options = { method, headers, path, ca: pebble.rootsPem, servername: "pebble.test" };
  const onward = request(pebble.directory, options, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
  });
  call.pipe(onward.on("error", () => response.destroy()));
}).listen(443, address, () => writeFileSync(`${folder}/roots.pem`, roots));
