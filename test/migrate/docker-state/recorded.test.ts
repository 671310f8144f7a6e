/** Reads the folders of real managers, whole and damaged. */
import { createPrivateKey } from "node:crypto";
import {
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import type { Cluster } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, RootRotation } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { readDockerIdentity } from "../../../src/migrate/docker-state/identity.js";
import { DockerLockedError } from "../../../src/migrate/docker-state/key-file.js";
import { unlockedKeyFile } from "../../../src/migrate/docker-state/sealed.js";
import { readDockerSettings } from "../../../src/migrate/docker-state/settings.js";
import { type DockerStore, readDockerStore } from "../../../src/migrate/docker-state/store.js";
import { checkDockerState, planTakeover } from "../../../src/migrate/docker-state/takeover.js";
import { ClientError } from "../../../src/operations/failure.js";
import { formatUnlockKey, makeKek, parseUnlockKey } from "../../../src/security/at-rest/unlock-key.js";
import { checkChain } from "../../../src/security/pki/chain.js";
import { versionOf } from "../../../src/store/change.js";
import { fingerprint, type Recording, recordedKey, recordedPath, unpack } from "./recorded-folders.js";

const LOG = "raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal";
const SNAPSHOTS = "raft/snap-v3-encrypted";
const SNAPSHOT = `${SNAPSHOTS}/0000000000000002-0000000000000078.snap`;
const KEY = "certificates/swarm-node.key";
const CERTIFICATE = "certificates/swarm-node.crt";
/** A time at which the recorded roots are valid. */
const RECORDED_MS = Date.parse("2026-12-26T00:00:00Z");
const YEAR_MS = 365 * 86_400_000;

const secretsOf = ({ objects }: DockerStore) =>
  Object.fromEntries(objects.secret.map(({ spec }) => [spec!.annotations!.name, spec!.data.toString("latin1")]));
const SECRETS = { db_password: "correct horse\n", binary_key: "\x00\x01\x02\xfe\xff" };

function overwrite(path: string, offset: number, bytes: Buffer): void {
  const file = openSync(path, "r+");
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
}

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

for (const [name, index, secrets] of [
  ["plain", 125, SECRETS],
  ["locked", 151, { ...SECRETS, late_secret: "after the lock\n" }],
] as const) {
  test.serial(`the ${name} folder has the objects and versions that Docker showed, and stays unchanged`, async (t) => {
    const folder = unpack(t, name);
    const before = fingerprint(folder);
    const store = await readDockerStore(folder, recordedKey());
    t.like(store, { index, term: 2, isTorn: false });
    t.deepEqual(secretsOf(store), secrets);
    t.deepEqual(store.members.map(({ addr }) => addr).sort(), [
      "10.88.0.11:2377",
      "10.88.0.12:2377",
      "10.88.0.13:2377",
    ]);
    for (const kind of ["node", "service", "task", "secret", "config"] as const) {
      const shown: { ID: string; Version: { Index: number } }[] = JSON.parse(
        readFileSync(recordedPath(name, `${kind}s.json`), "utf8"),
      );
      t.deepEqual(
        store.objects[kind].map((object) => `${object.id} ${versionOf(object)}`).sort(),
        shown.map(({ ID, Version }) => `${ID} ${Version.Index}`).sort(),
      );
    }
    t.is(store.objects.network.length, 6);
    t.is(fingerprint(folder), before);
  });
}

test.serial("a folder that was copied while it ran includes the entry after its commit index", async (t) => {
  const folder = unpack(t, "single");
  const { index, objects } = await readDockerStore(folder);
  t.deepEqual([index, objects.service.length, objects.network.length, objects.task.length], [67, 2, 4, 12]);
  t.deepEqual(readDockerSettings(folder), {
    listenAddr: "0.0.0.0:2377",
    advertiseAddr: "10.88.0.11:2377",
    dataPathAddr: "",
    localAddr: "10.88.0.11",
    managers: [{ nodeId: "wdihuyshankn2p3pwqkfyqw57", addr: "10.88.0.11:2377" }],
  });
});

test.serial("a locked folder needs its own key, and opens without one once its key file is unlocked", async (t) => {
  const folder = unpack(t, "locked");
  for (const [key, message] of [
    [undefined, /the swarm's unlock key is needed$/],
    ["SWMKEY-1-short", /^invalid unlock key/],
    [formatUnlockKey(makeKek()), /^this unlock key does not open/],
  ] as const) {
    await t.throwsAsync(readDockerStore(folder, key), { instanceOf: DockerLockedError, message });
  }
  writeFileSync(join(folder, KEY), await unlockedKeyFile(folder, recordedKey()));
  t.like(await readDockerStore(folder), { index: 151, kek: undefined });
});

test.serial("the log opens with the pending key while its key is replaced", async (t) => {
  const folder = unpack(t, "plain");
  const other = Buffer.concat([Buffer.from([0x12, 32]), makeKek()]).toString("base64");
  edit(join(folder, KEY), (text) => text.replace("raft-dek:", `raft-dek: ${other}\nraft-dek-pending:`));
  t.is((await readDockerStore(folder)).index, 125);
});

test.serial("an identity is read in the key format of old engines, and in the middle of a renewal", (t) => {
  const folder = unpack(t, "worker");
  const identity = readDockerIdentity(folder);
  const passphrase = parseUnlockKey(recordedKey().trim());
  const old = createPrivateKey(identity.keyPem).export({
    type: "sec1",
    format: "pem",
    cipher: "aes-256-cbc",
    passphrase,
  });
  writeFileSync(join(folder, KEY), old.toString().replace("\n\n", "\nkek-version: 3\n\n"));
  t.deepEqual(readDockerIdentity(folder, recordedKey()), identity);
  renameSync(join(folder, CERTIFICATE), join(folder, "certificates/.swarm-node.crt"));
  copyFileSync(join(unpack(t, "plain"), CERTIFICATE), join(folder, CERTIFICATE));
  t.deepEqual(readDockerIdentity(folder, recordedKey()), identity);
});

/** A change returns the path to read, if that is not the folder. */
const REFUSED: readonly (readonly [string, Recording, (folder: string) => unknown, RegExp])[] = [
  ["a worker's folder", "worker", () => {}, /is the folder of a worker.*tsctl migrate host/],
  ["the data root", "worker", dirname, /contains it; specify \/.*\/swarm$/],
  ["an archive", "worker", () => recordedPath("plain", "swarm.tar.gz"), /if it is an archive, unpack it/],
  ["a missing folder", "worker", (folder) => join(folder, "none"), /does not exist/],
  [
    "an emptied folder",
    "worker",
    (folder) => {
      rmSync(folder, { recursive: true });
      mkdirSync(folder);
    },
    /is empty, as after "docker swarm leave"/,
  ],
  ["a missing certificate", "plain", (folder) => rmSync(join(folder, CERTIFICATE)), /swarm-node.crt is missing/],
  ["a truncated key", "plain", (folder) => truncateSync(join(folder, KEY), 200), /it holds no private key/],
  ["a missing log", "plain", (folder) => rmSync(join(folder, LOG)), /it has no .wal file/],
  ["a truncated log", "plain", (folder) => truncateSync(join(folder, LOG), 100_000), /truncated, at 100000 of/],
  ["a changed log", "plain", (folder) => overwrite(join(folder, LOG), 9000, Buffer.from("damage")), /its checksum/],
  [
    "a truncated snapshot",
    "plain",
    (folder) => truncateSync(join(folder, SNAPSHOT), 9000),
    /snap is damaged: it is trunc/,
  ],
  [
    "a changed snapshot",
    "plain",
    (folder) => overwrite(join(folder, SNAPSHOT), 900, Buffer.from("damage")),
    /checksum/,
  ],
  [
    "a missing snapshot whose entries have a key that is gone",
    "locked",
    (folder) => rmSync(join(folder, SNAPSHOTS), { recursive: true }),
    /entry 1 cannot be decrypted with the key in swarm-node.key/,
  ],
  [
    "a log key of FIPS mode",
    "plain",
    (folder) => edit(join(folder, KEY), (text) => text.replace(/raft-dek: .*/, "raft-dek: CAISAQA=")),
    /FIPS mode/,
  ],
];

for (const [title, name, change, message] of REFUSED) {
  test.serial(`${title} is refused in one line`, async (t) => {
    const folder = unpack(t, name);
    const path = change(folder);
    const reading = checkDockerState(typeof path === "string" ? path : folder, recordedKey());
    const error = await t.throwsAsync(reading, { instanceOf: ClientError, message });
    t.notRegex(error.message, /\n/);
  });
}

test.serial("a takeover leaves one manager with new certificates, or names what prevents it", async (t) => {
  const docker = await readDockerStore(unpack(t, "plain"));
  const { nodeId, raftId, objects } = docker;
  // The recorded certificates have expired by then.
  const nowMs = RECORDED_MS + 15 * YEAR_MS;
  const { store, agentCertificate, managerCertificate, cluster } = planTakeover(docker, nowMs);
  const roles = store.objects.node.map(({ description, role, spec }) => [
    description?.hostname,
    role,
    spec?.desiredRole,
  ]);
  const { WORKER, MANAGER } = NodeRole;
  t.deepEqual(roles.sort(), [
    ["h1", WORKER, WORKER],
    ["h2", WORKER, WORKER],
    ["h3", MANAGER, MANAGER],
    ["h4", WORKER, WORKER],
  ]);
  t.deepEqual([store.members.map((member) => member.raftId), store.removed.length], [[raftId], 2]);
  for (const [certificate, role] of [
    [agentCertificate, WORKER],
    [managerCertificate, MANAGER],
  ] as const) {
    t.notThrows(() => checkChain({ ...certificate, nowMs, expected: { nodeId, role, clusterId: cluster.id } }));
  }

  const rootCa = cluster.rootCa!;
  const refusals: readonly (readonly [Partial<Cluster>, RegExp])[] = [
    [{ fips: true }, /FIPS mode/],
    [{ rootCa: { ...rootCa, caKey: Buffer.alloc(0) } }, /^the swarm uses an external CA/],
    [{ rootCa: { ...rootCa, rootRotation: RootRotation.fromPartial({}) } }, /in a root CA rotation/],
  ];
  for (const [change, message] of refusals) {
    const changed = { ...docker, objects: { ...objects, cluster: [{ ...cluster, ...change }] } };
    t.throws(() => planTakeover(changed, nowMs), { message });
  }
  t.throws(() => planTakeover(docker, RECORDED_MS + 30 * YEAR_MS), { message: /cannot sign a valid certificate/ });
  t.throws(() => planTakeover({ ...docker, nodeId: "gone" }, nowMs), { message: /or had been removed/ });
});
