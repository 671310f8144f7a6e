/** Lets 0.6.0 rotate to a root with a name constraint, and follows the manual's way back. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { NAME_CONSTRAINT, rootWith } from "../security/pki/constrained-root.js";
import { OpenSsl } from "../security/pki/openssl.js";
import { releasedBuild } from "./released-build.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const MANAGERS = ["host1", "host2", "host3"];
const HOSTS = [...MANAGERS, "host4"];
const REASON = /subtree violation/;

const unwrapped = (text: string) => text.replace(/\s+/g, " ");

test("an upgrade and one rotation bring back a cluster that 0.6.0 has rotated to a root that fails", async (t) => {
  const openssl = new OpenSsl(t);
  const file = (name: string, text: string) => join(openssl.folder, openssl.write(name, text));
  const rotationTo = (name: string, constraint: string) => {
    const { certificatePem, keyPem } = rootWith(openssl, [constraint], `/CN=${name}`);
    return [
      "ca",
      "--rotate",
      "--ca-cert",
      file(`${name}.crt`, certificatePem),
      "--ca-key",
      file(`${name}.key`, keyPem),
    ];
  };
  // With one root that fails for all, it is a matter of chance whether an agent gets its certificate in time.
  const breakAgents = rotationTo("first", "nameConstraints=excluded;DNS:swarm-worker");
  const breakAll = rotationTo("second", NAME_CONSTRAINT);
  const setting = { hosts: HOSTS, managers: MANAGERS, daemonArguments: STEADY_LEADER, timeoutMs: 180_000 };
  await withCluster(t, "rj", { ...setting, build: releasedBuild("8e0b8e6f") }, async (cluster) => {
    const logOf = (host: string) => readFileSync(join(cluster.directory, `${host}.log`), "utf8");
    const haveRoot = (name: string, hosts: readonly string[], folder: string) => () =>
      hosts.every((host) => {
        const pem = readFileSync(join(cluster.stateDir(host), folder, "swarm-node.crt"));
        return new X509Certificate(pem).issuer === `CN=${name}`;
      });
    cluster.control("service create --name web --constraint node.hostname==host4 -- sleep 9999".split(" "));
    cluster.control([...breakAgents, "--detach"]);
    await cluster.until("the agents have certificates of the first root", haveRoot("first", HOSTS, "certificates"));
    cluster.control([...breakAll, "--detach"]);
    await cluster.until("the managers have those of the second", haveRoot("second", MANAGERS, "manager/certificates"));

    for (const host of HOSTS) await cluster.install(host);
    const leader = await cluster.untilLeader();
    await cluster.until("the daemons log the reason", () =>
      HOSTS.every((host) => /this node's certificate fails TLS handshakes \(\w+ subtree/.test(logOf(host))),
    );
    t.regex(logOf(leader), /manager's certificate fails TLS handshakes \(permitted subtree violation\)/);
    await cluster.until("all nodes are reported", () =>
      HOSTS.every((host) => REASON.test(cluster.control(["node", "inspect", "--pretty", host], leader))),
    );
    const list = await cluster.onScreen(["node", "ls"], leader);
    t.regex(unwrapped(list.stdout + list.stderr), /host4: TLS handshakes fail, [^:]*subtree violation/);
    const why = unwrapped((await cluster.onScreen(["why"], leader)).stdout);
    t.regex(why, REASON);
    t.regex(why, /tsctl ca --rotate/);
    t.notRegex(why, /\boff\b/);

    await cluster.controlMeanwhile(["ca", "--rotate"], leader, AbortSignal.timeout(180_000));
    await cluster.untilReady();
    await cluster.until("the service runs", () => cluster.runningTasks("web") === 1);
    const again = await cluster.onScreen(breakAll);
    t.is(again.status, 1);
    t.regex(unwrapped(again.stderr), REASON);
    t.like(JSON.parse(cluster.control(["ca", "--format", "json"])), { rotating: false });
  });
});
