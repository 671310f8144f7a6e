/** Tests weights, the other sources of certificates, and the choice of proxy nodes, on three nodes. Needs root. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import type { Echo } from "./programs/backend.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

const PROXIES = ["host1", "host2"];
const bed = useHttpsBed(test, "hr", { hosts: THREE_HOSTS });

test.serial.before(() => bed().enable("--constraint", "node.hostname!=host3"));

async function untilCurrent(): Promise<void> {
  await bed().cluster.until("all proxies are current", async () => {
    return (await bed().status()).proxies.every(({ isCurrent }) => isCurrent);
  });
}

test.serial("weights divide a route's requests, however many tasks each service has", async (t) => {
  const host = "canary.example.test";
  await bed().point(host, PROXIES);
  await bed().createService("stable", { host, weight: "90" });
  await bed().createService("canary", { host, weight: "10" }, ["--replicas", "3"]);
  await bed().untilServed(host, { nodes: PROXIES });
  const canaries = async () => {
    await untilCurrent();
    const lines = (await bed().curl(`https://${host}/?[1-1000]`)).trim().split("\n");
    t.is(lines.length, 1000);
    return lines.filter((line) => (JSON.parse(line) as Echo).service === "canary").length;
  };
  // Six standard deviations, if the choice is random.
  const share = await canaries();
  t.true(share > 43 && share < 157, `${share} of 1000`);
  await bed().setLabel("canary", "weight", "0");
  t.is(await canaries(), 0);
  await bed().setLabel("canary", "weight", "100");
  await bed().setLabel("stable", "weight", "0");
  t.is(await canaries(), 1000);
});

test.serial("an internal name gets a certificate of the private CA, which is not the cluster's", async (t) => {
  const orders = bed().pebble.orders();
  await bed().createService("wiki", { host: "wiki.internal", certificate: "private" });
  let root = "";
  await bed().cluster.until("there is a private root", async () => {
    root = (await bed().status()).privateRoot;
    return root !== "";
  });
  await bed().untilServed("wiki.internal", { nodes: PROXIES, root });
  await t.throwsAsync(bed().request("host1", "wiki.internal", { root: await bed().tsctl("ca") }), {
    message: /certificate/,
  });
  t.is(bed().pebble.orders(), orders);
});

test.serial("a wildcard from a secret is served, and its key is only in the memory of proxy nodes", async (t) => {
  const { cluster } = bed();
  const host = "*.apps.example.test";
  const subject = { organization: "test", organizationalUnit: "apps", commonName: "apps", dnsNames: [host] };
  const { certificatePem: root, keyPem } = selfSignedCertificate(subject, Date.now());
  const file = join(cluster.directory, "wildcard.pem");
  writeFileSync(file, root + keyPem);
  await bed().tsctl("secret", "create", "wildcard", file);
  await bed().createService("apps", { host, certificate: "secret:wildcard" }, ["--constraint", "node.hostname==host3"]);
  for (const name of ["one.apps.example.test", "two.apps.example.test"]) {
    await bed().untilServed(name, { nodes: PROXIES, root });
  }
  await t.throwsAsync(bed().request("host3", "one.apps.example.test", { root }), { code: "ECONNREFUSED" });

  /** Returns the types of the file systems on which a node has the key. */
  const placesOfKey = async (node: string) => {
    const folders = [cluster.stateDir(node), `/run/tswarm/${cluster.nodeId(node).slice(0, 8)}`];
    const search = `key=$1; shift; grep -rlsFZ -D skip --exclude-dir={usr,proc} -e "$key" "$@" | xargs -0r stat -f -c %T | sort -u`;
    return (await bed().run(node, ["bash", "-c", search, "search", keyPem.split("\n")[2]!, ...folders])).stdout.trim();
  };
  t.deepEqual(await Promise.all(THREE_HOSTS.map(placesOfKey)), ["tmpfs", "tmpfs", ""]);

  await bed().enable("--constraint", "node.hostname!=host2");
  await bed().untilServed("one.apps.example.test", { nodes: ["host1", "host3"], root });
  await cluster.until("host2 has forgotten the key", async () => (await placesOfKey("host2")) === "");
  await t.throwsAsync(bed().request("host2", "one.apps.example.test", { root }), { code: "ECONNREFUSED" });
});
