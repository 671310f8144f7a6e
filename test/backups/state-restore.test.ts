/** Restores the cluster's state from a target: wrong input, an earlier backup, expired certificates, and a worker that has survived. Needs root. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { Operator } from "../../scripts/fabric/operator.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { CertificateStore } from "../../src/security/node-certificate/certificate-store.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { issueCertificate } from "../../src/security/pki/issue.js";
import { parseCertificatePem } from "../../src/security/pki/parse-certificate.js";
import type { CertifiedKey } from "../../src/security/pki/private-key.js";
import { makeRootCa } from "../../src/security/pki/root-ca.js";
import { running, withCluster } from "../cluster/with-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const DAY_MS = 86_400_000;
const KEY = "0123456789abcdef".repeat(4);

test("a manager comes back from a scheduled or an earlier backup, also with expired certificates", async (t) => {
  const directory = temporaryDirectory(t);
  const saved = (name: string, text: string) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  await withCluster(t, "sr", { hosts: ["host1", "host2"], timeoutMs: 120_000 }, async (cluster) => {
    const tsctl = (...args: string[]) => cluster.control(args);
    const root = makeRootCa(Date.now() - 365 * DAY_MS);
    tsctl("ca", "--rotate", "--ca-cert", saved("ca", root.certificatePem), "--ca-key", saved("ca-key", root.keyPem));
    tsctl("service", "create", "--name", "idle", "--constraint", "node.hostname==host2", "--", "sleep", "1000000");
    const [task] = running(cluster, "idle");
    const share = join(directory, "share");
    mkdirSync(share);
    tsctl("secret", "create", "key", saved("key", KEY));
    tsctl("backup-target", "create", "main", "--no-nightly", "--repository", share, "--password-secret", "key");

    const restore = (stateDir: string, flags: readonly string[] = [], key = KEY) => {
      const command = [DAEMON, "restore", "-d", stateDir, "--repository", share, ...flags];
      const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
      return spawnSync(program!, args, { encoding: "utf8", input: `${key}\n` });
    };
    const spare = join(directory, "spare");
    const refuses = (message: RegExp, ...how: [flags?: string[], key?: string]) => {
      const { status, stdout, stderr } = restore(spare, ...how);
      t.regex(stderr, message);
      t.deepEqual([status, stdout, stderr.split("\n").length, readdirSync(spare)], [1, "", 2, []]);
    };
    refuses(/has no backup of the cluster's state/);

    tsctl("backup-target", "update", "--cluster-keep", "last=1", "main");
    tsctl("backup", "--target", "main");
    tsctl("config", "create", "early", saved("config", "text"));
    tsctl("backup", "--target", "main");
    const backups = () =>
      JSON.parse(tsctl("backup-target", "backups", "--format", "json")) as { id: string; time: string }[];
    const { time } = backups()[0]!;
    tsctl("config", "create", "late", saved("config", "text"));
    tsctl("backup-target", "update", "--cluster-keep", "all", "--cluster-schedule", "*/10 * * * * *", "main");
    await cluster.until("the schedule has made a backup", () => backups().length > 1);
    tsctl("backup-target", "update", "--cluster-schedule", "", "main");

    refuses(/the recovery key does not open this backup target/, [], KEY.replace("0", "1"));
    refuses(/recovery key must be one line/, [], "");
    refuses(/there is no backup target/, ["--repository", directory]);
    refuses(/folder is missing or empty/, ["--repository", join(directory, "none")]);
    refuses(/no backup is that old; the oldest backup is from /, ["--at", "2020-01-01T00:00:00Z"]);
    refuses(/--env-file: cannot read the file/, ["--env-file", join(directory, "none")]);
    refuses(/none0: advertise address must be/, ["--advertise-addr", "none0"]);
    const stateDir = cluster.stateDir("host1");
    t.regex(restore(stateDir).stderr, /to stop that tswarmd/);

    const replaceManager = async (flags: readonly string[], meanwhile?: () => Promise<void>) => {
      await cluster.stopDaemon("host1");
      t.regex(restore(stateDir).stderr, /already belongs to a node/);
      cluster.leave("host1");
      rmSync(stateDir, { recursive: true });
      t.like(restore(stateDir, flags), { status: 0, stderr: "" });
      await meanwhile?.();
      await cluster.startDaemon("host1");
      await cluster.untilReady();
      return tsctl("config", "ls", "--format", "{{.Name}}");
    };
    t.is(await replaceManager([]), "early\nlate\n");
    await raiseVersion(cluster, "host2");
    const expire = async () => {
      await saveExpired(join(stateDir, "certificates"), NodeRole.WORKER, root);
      await saveExpired(join(stateDir, "manager/certificates"), NodeRole.MANAGER, root);
    };
    const before = backups().map(({ id }) => id);
    t.is(await replaceManager(["--at", time], expire), "early\n");
    tsctl("backup", "--target", "main");
    const after = backups().map(({ id }) => id);
    t.deepEqual(after.slice(-before.length), before, "the earlier state's retention has spared the later backups");
    tsctl("service", "create", "--name", "everywhere", "--mode", "global", "--", "sleep", "1000000");
    t.is(running(cluster, "everywhere").length, 2);
    t.is(running(cluster, "idle")[0]?.id, task!.id, "the worker's task has kept running");

    // Only the first start forces a new cluster.
    tsctl("node", "promote", "host2");
    const managers = () => tsctl("node", "ls", "--format", "{{.ManagerStatus}}").match(/Leader|Reachable/g)?.length;
    await cluster.until("there are two managers", () => managers() === 2);
    await cluster.stopDaemon("host1");
    await cluster.startDaemon("host1");
    await cluster.until("there are still two managers", () => managers() === 2);
  });
});

/** Lets a node hear of a version of its object that an earlier state does not reach in this test. */
async function raiseVersion(cluster: Cluster, host: string): Promise<void> {
  const operator = Operator.of(cluster);
  const nodeId = cluster.nodeId(host);
  try {
    for (let round = 0; round < 100; round++) {
      await operator.setAvailability(nodeId, Availability.PAUSE);
      await operator.setAvailability(nodeId, Availability.ACTIVE);
    }
  } finally {
    operator.close();
  }
}

/** Replaces a certificate with one for the same node that expired a month ago. */
async function saveExpired(folder: string, role: NodeRole, root: CertifiedKey): Promise<void> {
  const store = CertificateStore.at(folder);
  const before = (await store.load())!;
  const { commonName: nodeId = "", organization: clusterId = "" } = parseCertificatePem(before.certificatePem).subject;
  const { csrPem: csr, keyPem } = makeCsr();
  const validity = { notBeforeMs: Date.now() - 120 * DAY_MS, notAfterMs: Date.now() - 30 * DAY_MS };
  const certificatePem = issueCertificate({ ca: root, csr, nodeId, clusterId, role, ...validity });
  await store.save({ ...before, certificatePem, keyPem });
}
