/**
 * Gives each of two hosts an outer address beside its private one, as rented hosts have, and follows the advice for DNS
 * and visitors. Only host1 has its own on an interface: that of host2 is known from a label, as behind NAT.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { BACKEND, CA, CLIENT, type HttpsBed } from "../https/bed.js";

const OUTER = { host1: "198.51.100.11", host2: "198.51.100.12", [CLIENT]: "198.51.100.21", [CA]: "198.51.100.22" };
const NAME = "rented.example.test";
const TARGET = `a proxy node (${OUTER.host1}, ${OUTER.host2})`;

export async function followOuterAdvice(t: ExecutionContext, bed: HttpsBed): Promise<void> {
  const { cluster } = bed;
  for (const host of ["host1", CLIENT, CA] as const)
    cluster.run(host, ["ip", "address", "add", `${OUTER[host]}/24`, "dev", "eth0"]);
  // An address on the loopback answers, but is not taken for a public one.
  cluster.run("host2", ["ip", "address", "add", `${OUTER.host2}/32`, "dev", "lo"]);
  cluster.run("host2", ["ip", "route", "add", "198.51.100.0/24", "dev", "eth0"]);
  await bed.tsctl("node", "update", "--label-add", `tswarm.public-address=${OUTER.host2}`, "host2");
  await cluster.until("host1 reports its outer address", async () =>
    (await bed.tsctl("node", "inspect", "--pretty", "host1")).includes(`eth0=${OUTER.host1}`),
  );

  const file = join(cluster.directory, "rented.yaml");
  const labels = { "tswarm.http.host": NAME, "tswarm.http.port": "8000", "tswarm.allow-from": "none:8093" };
  const deploy = { labels, placement: { constraints: ["node.hostname==host1"] } };
  const web = { "x-tswarm-process": true, command: BACKEND, ports: ["8091:8000", "8093:8000"], deploy };
  writeFileSync(file, JSON.stringify({ services: { web } }));
  const hasNoPrivateAddress = (advice: string): void => {
    for (const host of bed.nodes) t.false(advice.includes(cluster.host(host).address), advice);
  };
  // On a busy machine, the program or the leader's test of the name may take longer than a deployment waits.
  const deploysWith = (...lines: readonly string[]): Promise<unknown> =>
    cluster.until(`a deployment says ${lines.join(" and ")}`, async () => {
      const { status, stderr } = await cluster.outcomeMeanwhile(["stack", "deploy", "-c", file, "rented"]);
      t.log(stderr);
      t.is(status, 0);
      hasNoPrivateAddress(stderr);
      return lines.every((line) => stderr.includes(line));
    });
  await deploysWith(
    `rented_web answers at ${OUTER.host1}:8091\n`,
    `rented_web is closed to outside clients at ${OUTER.host1}:8093`,
    `record that leads to ${TARGET}`,
  );
  const problems = JSON.parse(await bed.tsctl("why", NAME, "--format", "json")).problems as { cause: string }[];
  const ofCertificate = JSON.stringify((await bed.status()).certificates.find(({ host }) => host === NAME)?.problem);
  for (const advice of [problems.map(({ cause }) => cause).join(), ofCertificate]) {
    t.true(advice.includes(TARGET), advice);
    hasNoPrivateAddress(advice);
  }

  t.regex(await bed.curl(`http://${OUTER.host1}:8091/`), /^\{/);
  t.regex(await bed.curl("--max-time", "1", `http://${OUTER.host1}:8093/`), /^curl: /);
  await bed.pebble.setAddresses(NAME, [OUTER.host1, OUTER.host2]);
  await bed.untilServed(NAME);

  // The label wins over the interface, and names an address that the node cannot try.
  await bed.tsctl("node", "update", "--label-add", "tswarm.public-address=198.51.100.99", "host1");
  await deploysWith(
    "is published at 198.51.100.99:8091: the port was tried only on node host1 itself, where it answers",
  );
}
