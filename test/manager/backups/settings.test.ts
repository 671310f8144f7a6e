/** Tests the labels of backups, and the places and passwords of repositories. The latter are a format: a change here loses existing backups. */
import test from "ava";
import { parseBackupLabels } from "../../../src/model/backups/labels.js";
import {
  checkLocation,
  readEnvironment,
  readRecoveryKey,
  repositoryAt,
  repositoryLocation,
  repositoryPassword,
} from "../../../src/model/backups/repository.js";

const KEY = "0123456789abcdef0123456789abcdef";

test("passwords are those that openssl derives", (t) => {
  t.is(repositoryPassword(KEY, ""), "c38b7dd55f490328616934dcb1d1382a3ce3e5df22eb9e74213cee72e9a66d4a");
  t.is(repositoryPassword(KEY, "db-data"), "cc717a4ee3eb47b032c341917b7d275107c894ff5b89c28980d9c8a45d926583");
  t.not(repositoryPassword(KEY, "cluster"), repositoryPassword(KEY, ""));
});

test("a key is the same however it was saved, and is long enough", (t) => {
  for (const text of [KEY, `${KEY}\n`, `${KEY}\r\n`, `\ufeff ${KEY}\n\n`])
    t.is(readRecoveryKey(Buffer.from(text)), KEY);
  for (const text of ["", `${KEY.slice(1)}\n`, `${KEY}\n${KEY}`, `${KEY}ä`]) {
    t.throws(() => readRecoveryKey(Buffer.from(text)), { message: /one line of at least 32 ASCII characters/ });
  }
});

test("each kind of location has its way to a folder", (t) => {
  const cases = {
    "/mnt/b": "/mnt/b/cluster",
    "local:/mnt/b/": "local:/mnt/b/cluster",
    "sftp:me@host:/srv": "sftp:me@host:/srv/cluster",
    "sftp:host:": "sftp:host:cluster",
    "sftp://me@[::1]:2222//srv": "sftp://me@[::1]:2222//srv/cluster",
    "sftp://host:2222/a@b": "sftp://host:2222/a@b/cluster",
    "rest:https://host:8000": "rest:https://host:8000/cluster/",
    "rest:http://me@host/me/": "rest:http://me@host/me/cluster/",
    "s3:s3.amazonaws.com/bucket": "s3:s3.amazonaws.com/bucket/cluster",
    "s3:http://host:9000/bucket/a": "s3:http://host:9000/bucket/a/cluster",
    "swift:box": "swift:box:/cluster",
    "swift:box:/a": "swift:box:/a/cluster",
    "b2:bucket": "b2:bucket:cluster",
    "b2:bucket:a/b": "b2:bucket:a/b/cluster",
    "azure:box:/": "azure:box:/cluster",
    "gs:bucket:": "gs:bucket:/cluster",
    "rclone:remote:": "rclone:remote:cluster",
    "rclone:remote:a": "rclone:remote:a/cluster",
  };
  t.deepEqual(Object.fromEntries(Object.keys(cases).map((one) => [one, repositoryLocation(one, "")])), cases);
});

test("volumes have separate folders on stores that ignore case, too", (t) => {
  t.deepEqual(
    ["db_data", "cluster", "DB_data"].map((name) => repositoryLocation("/b", name)),
    ["/b/volume-db_data", "/b/volume-cluster", "/b/volume_db_data_2450240e4c7b1f9f"],
  );
  for (const name of ["x".repeat(255), "db."])
    t.regex(repositoryLocation("/b", name), /^\/b\/volume_.{1,64}_[0-9a-f]{16}$/);
});

test("a bad location is refused, and is not repeated", (t) => {
  const cases: readonly (readonly [RegExp, ...string[]])[] = [
    [/must be an absolute path, or begin with/, "", "backups", "https://me:hunter2@host", "ftp:host"],
    [
      /must not contain a password/,
      "rest:https://me:hunter2@host/",
      "rest:http://me:hun/ter2@host",
      "s3:me:hunter2@host/b",
    ],
    [/must not contain a password/, "sftp://me:hunter2@host/a", "sftp:me:hunter2@host:/a"],
    [
      /is not a valid \w+ location/,
      "local:b",
      "s3:host",
      "s3:https://host",
      "rest:host",
      "sftp:host",
      "swift:box:a",
      "/b\n",
    ],
    [/is not a valid \w+ location/, "rclone::sftp,pass=hunter2:a", "rest:http://host/?token=hunter2", "b2:"],
  ];
  for (const [message, ...locations] of cases) {
    for (const one of locations) t.notRegex(t.throws(() => checkLocation(one), { message }, one).message, /ter2/);
  }
});

test("the login of a REST server gets into the URL on the way to the node", (t) => {
  const environment = Buffer.from(
    "# keys\r\nexport RESTIC_REST_USERNAME=me\r\nRESTIC_REST_PASSWORD='p@ss/w'\r\n\r\nA=b=c\r\n",
  );
  t.like(repositoryAt({ location: "rest:https://host/me", key: Buffer.from(KEY), environment }, "db"), {
    location: "rest:https://me:p%40ss%2Fw@host/me/volume-db/",
  });
  t.deepEqual(readEnvironment(Buffer.from('A=b=c\nB=""\n')), { A: "b=c", B: "" });
});

const parse = (settings: Readonly<Record<string, string>>) =>
  parseBackupLabels(Object.fromEntries(Object.entries(settings).map(([key, value]) => [`tswarm.backup${key}`, value])));

test("labels are read", (t) => {
  const none = { last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0, yearly: 0 };
  const cases = [
    [{}, { schedule: "", isLive: false, retention: { ...none, last: 10, daily: 7, weekly: 4, monthly: 12 } }],
    [
      { ".schedule": "off", ".keep": "all" },
      { schedule: "", retention: undefined },
    ],
    [{ ".keep": "hourly=24, yearly=2" }, { retention: { ...none, hourly: 24, yearly: 2 } }],
    [{ ".dump": "pg_dumpall -U $USER", ".live": "false" }, { dump: ["sh", "-c", "pg_dumpall -U $USER"] }],
    [{ ".dump": '["pg_dumpall", "-c"]' }, { dump: ["pg_dumpall", "-c"] }],
    [{ ".dump": '[ "$A" ] && cat a' }, { dump: ["sh", "-c", '[ "$A" ] && cat a'] }],
  ] as const;
  for (const [labels, policy] of cases) t.like(parse(labels), policy);
});

test("bad labels are refused by name", (t) => {
  const cases = [
    [{ "": "true" }, /^label tswarm.backup is unknown/],
    [{ ".timezone": "UTC" }, /^label tswarm.backup.timezone is unknown; did you mean .*\.time-zone/],
    [{ ".schedule": " " }, /schedule: the value is empty$/],
    [{ ".target": "s3:host/bucket" }, /target: the value is not the name of a backup target/],
    [{ ".keep": "daily=0" }, /keep: "daily=0" is not/],
    [{ ".keep": "daily=1,daily=2" }, /keep: daily is given twice$/],
    [{ ".live": "yes" }, /live: "yes" is not true or false$/],
    [{ ".dump": "true" }, /dump: the value must be a command/],
    [{ ".dump": '["a", 1]' }, /dump: the value is not a JSON list of words/],
    [{ ".dump": "x", ".live": "true" }, /exclude each other/],
  ] as const;
  for (const [labels, message] of cases) t.throws(() => parse(labels), { message });
});
