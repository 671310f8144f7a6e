/** The pure parts of running restic: its settings, its errors, and the retention. */
import test from "ava";
import { CheckReport } from "../../../src/agent/backups/restic-check-report.js";
import { isHopeless, ResticError, resticFailure } from "../../../src/agent/backups/restic-errors.js";
import { expiredSnapshots, type SnapshotKind, type StoredSnapshot } from "../../../src/agent/backups/snapshots.js";
import { Repository, Retention } from "../../../src/api/generated/tswarm/v1/restic.js";
import { repositoryHostAccess, settingsProblem } from "../../../src/model/backups/repository-settings.js";

type Settings = Parameters<typeof Repository.fromPartial>[0];
const repository = (settings: Settings) => Repository.fromPartial({ location: "s3:host/bucket", ...settings });
const SSH = { "ssh-key": Buffer.from("k"), "ssh-known-hosts": Buffer.from("h") };
const google = (json: string): Settings => ({ location: "gs:b:/", files: { "google-credentials": Buffer.from(json) } });

test("settings that cannot take effect are refused by name", (t) => {
  const cases: readonly [Settings, RegExp | undefined][] = [
    [{ environment: { AWS_ACCESS_KEY_ID: "a" }, options: { "s3.region": "r" } }, undefined],
    [{ location: "sftp:user@host:path", files: SSH }, undefined],
    [{ location: "sftp://user@[::1]:22//path", files: SSH }, undefined],
    [{ location: "sftp:host:path", options: { "sftp.command": "mine" } }, undefined],
    [{ location: "sftp:host:path" }, /needs a key and the server's host key/],
    [{ location: "sftp:-oProxyCommand=x:path", files: SSH }, /invalid sftp location/],
    [{ location: "sftp:user@-F:path", files: SSH }, /invalid sftp location/],
    [{ location: "sftp://user@host:1@-F/path", files: SSH }, /invalid sftp location/],
    [{ location: "backups" }, /absolute path/],
    [{ location: "ftp:host" }, /unknown kind of repository "ftp"/],
    [{ environment: { RESTIC_PASSWORD_COMMAND: "x" } }, /RESTIC_PASSWORD_COMMAND is reserved, and cannot be set/],
    [{ environment: { LD_PRELOAD: "x" } }, /LD_PRELOAD is reserved, and cannot be set/],
    [{ environment: { "A;B": "x" } }, /invalid name/],
    [{ files: { "../start": Buffer.from("") } }, /unknown purpose "..\/start"/],
    [{ options: { "sftp.command": "x" } }, /"sftp.command" has no effect/],
  ];
  for (const [settings, expected] of cases) {
    const problem = settingsProblem(repository(settings));
    if (expected) t.regex(problem ?? "", expected);
    else t.is(problem, undefined);
  }
});

test("only settings that name no program and no file of the host are harmless", (t) => {
  const cases: readonly [Settings, string | undefined][] = [
    [{ environment: { AWS_SECRET_ACCESS_KEY: "a" }, options: { "s3.connections": "2" } }, undefined],
    [{ location: "sftp:host:path", files: SSH }, undefined],
    [google('{"type":"service_account"}'), undefined],
    [google('{"type":"external_account"}'), "this google-credentials file for restic"],
    [google('{"type":"service_account","TYPE":"external_account"}'), "this google-credentials file for restic"],
    [{ location: "/etc" }, "local repositories"],
    [{ location: "local:/etc" }, "local repositories"],
    [{ location: "rclone:remote:path" }, "rclone repositories"],
    [{ options: { "sftp.command": "sh" } }, "restic's option sftp.command"],
    [{ options: { "sftp.args": "-F x" } }, "restic's option sftp.args"],
    [{ environment: { AWS_SHARED_CREDENTIALS_FILE: "x" } }, "the variable AWS_SHARED_CREDENTIALS_FILE for restic"],
  ];
  for (const [settings, expected] of cases) t.is(repositoryHostAccess(repository(settings)), expected);
});

test("a repository counts as missing only when its store says so, and no error shows a secret", (t) => {
  const settings = { location: "rest:http://me:p%40ssword@host/x/", environment: { KEY: "key-of-the-bucket" } };
  const unopened = "Fatal: unable to open config file:";
  const cases: readonly [string, ResticError["problem"]][] = [
    [`${unopened} <config/> does not exist`, "missing"],
    [`${unopened} Stat: The specified key does not exist.`, "missing"],
    ["Fatal: repository does not exist: unable to open config file: Lstat: file does not exist", "missing"],
    [`${unopened} Head "http://me:p%40ssword@host/config": dial tcp: lookup host: no such host`, "unreachable"],
    [
      `${unopened} Head "http://host:404/404/config": dial tcp 10.0.0.1:404: connect: connection refused`,
      "unreachable",
    ],
    [`${unopened} Stat: The Access Key Id you provided does not exist in our records.`, "other"],
    [`${unopened} unexpected HTTP response (503): 503 Service Unavailable`, "other"],
    [`${unopened} Stat: Access Denied for key-of-the-bucket`, "other"],
    ["Save(<data/1>) returned error, retrying after 1s: unexpected HTTP response (507): 507", "full"],
    ["Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist", "missing"],
    ['Fatal: unable to save snapshot: Write: sftp: "Failure" (SSH_FX_FAILURE)', "full"],
    ["Fatal: unable to save snapshot: write /tmp/restic-temp-pack-1: no space left on device", "other"],
    [
      `${unopened} blob.GetProperties: HEAD https://a.blob.example/c/config\nRESPONSE 404: 404\nERROR CODE: BlobNotFound`,
      "missing",
    ],
    ["Remove(<snapshot/1>) failed: unexpected HTTP response (403): 403 Forbidden", "append-only"],
    ["Remove(<snapshot/1>) returned error, retrying after 1s: client.RemoveObject: Access Denied.", "append-only"],
    ["Remove(<lock/1>) failed: unexpected HTTP response (403): 403 Forbidden", "other"],
    ["Load(<data/1>, 9, 0) returned error, retrying after 1s: The specified key does not exist.", "damaged"],
    ["Load(<data/1>, 9, 0) returned error, retrying after 1s: dial tcp: lookup host: no such host", "unreachable"],
  ];
  for (const [line, problem] of cases) {
    const error = resticFailure(repository(settings), [line], new ResticError("no cause"));
    t.is(error.problem, problem, line);
    t.notRegex(error.message, /ssword|key-of|no cause/);
  }
});

test("the exit statuses of newer restics count, and a restic that is too old or lacks a back end is named", (t) => {
  const failure = (line: string, status: number) =>
    resticFailure(repository({ location: "azure:c:/x" }), [line], new ResticError("no cause"), status);
  t.deepEqual(
    [10, 11, 12, 1].map((status) => failure("Fatal: new words", status).problem),
    ["missing", "locked", "password", "other"],
  );
  t.regex(
    failure("Fatal: config cannot be loaded: unsupported repository version", 1).message,
    /restic is too old for .*; install .* 0\.14 or later, as \/usr\/local\/bin\/restic$/,
  );
  t.regex(
    failure("Fatal: parsing repository location failed: invalid backend", 1).message,
    /built without the azure back end.*; install /,
  );
});

test("a check tells damage from what it could not read, in the words of restic 0.12 to 0.18", (t) => {
  const tree = "error for tree 4a475c9e:\n  ";
  const cases: readonly [string, string][] = [
    ["pack 6c240667: does not exist", "1 data file is missing or cut short"],
    ["pack 6c240667: unexpected file size: got 1000, expected 307305", "1 data file is missing or cut short"],
    ["Pack ID does not match, want 6c240667, got c799af3c", "1 data file is corrupt"],
    ["pack 6c240667 contains 2 errors: [blob efbab1c1: decrypting blob <data/efbab1c1>]", "1 data file is corrupt"],
    [
      "error: error loading index cb44b50a: LoadRaw(<index/cb44b50a75>): invalid data returned",
      "an index file is corrupt",
    ],
    [
      `${tree}tree 4a475c9e: file "download error" blob efbab1c1 not found in index`,
      "data that backups need is missing",
    ],
    [`${tree}id 4a475c9e not found in repository`, "data that backups need is missing"],
    ["pack 6c240667: not referenced in any index\npack 6c240667 contained in several indexes: {a b}", "sound"],
    ["pack 6c240667 contains 1 errors: [partial download error: unexpected EOF]", "unread"],
    ["pack 6c240667 failed to download: StreamPack: connection reset by peer", "unread"],
    ["error: error loading index cb44b50a: unexpected HTTP response (503)", "unread"],
    [`${tree}ReadFull(<data/2fa8b7d97f>): unexpected HTTP response (503)`, "unread"],
  ];
  for (const [text, expected] of cases) {
    const found = new CheckReport();
    for (const line of text.split("\n")) found.read(line);
    t.is(found.unread ? "unread" : found.hasDamage ? found.cause : "sound", expected, text);
  }
});

test("restic may retry what can pass, but not on a full repository", (t) => {
  t.false(isHopeless("Save(<data/1>) returned error, retrying after 1s: connection reset by peer"));
  t.true(isHopeless("Save(<data/1>) returned error, retrying after 1s: sftp: no space left on device"));
});

test("backups that follow changes push out no scheduled one, and the last ten stay", (t) => {
  const at = (id: string, kind: SnapshotKind, hours: number): StoredSnapshot => {
    return { id, kind, timeMs: hours * 3_600_000, bytes: 0, nodeName: "a", labels: {} };
  };
  const changes = Array.from({ length: 12 }, (_, index) => at(`c${index}`, "change", 52 + index));
  const snapshots = [at("a", "dump", 3), at("b", "dump", 27), at("c", "dump", 51), ...changes];
  for (const [rules, expected] of [
    [{ last: 3 }, "c0 c1"],
    [{ daily: 2 }, "a c0 c1"],
    [{ last: 1 }, "a b c0 c1"],
    [{}, ""],
  ] as const) {
    const expired = expiredSnapshots(snapshots, Retention.fromPartial(rules));
    t.is(expired.map(({ id }) => id).join(" "), expected, JSON.stringify(rules));
  }
});

test("a retention keeps the newest backup of each period, of dumps and of copies", (t) => {
  const times: readonly [string, SnapshotKind, string][] = [
    ["a", "stopped", "2025-12-31T12:00Z"],
    ["b", "dump", "2026-01-01T12:00Z"],
    ["c", "live", "2026-01-04T23:00Z"],
    ["d", "stopped", "2026-01-05T01:00Z"],
    ["e", "live", "2026-01-05T02:00Z"],
    ["f", "stopped", "2026-01-05T02:30Z"],
    ["p", "prepare", "2026-01-06T00:00Z"],
  ];
  const snapshots = times.map(
    ([id, kind, time]): StoredSnapshot => ({ id, kind, timeMs: Date.parse(time), bytes: 0, nodeName: id, labels: {} }),
  );
  const cases: readonly [Partial<Retention> | undefined, string, string?][] = [
    [undefined, "p"],
    [{}, "p"],
    [{ last: 1 }, "acdep"],
    [{ last: 2 }, "acdp"],
    [{ hourly: 2 }, "acep"],
    [{ daily: 2 }, "adep"],
    [{ weekly: 3 }, "adep"],
    [{ monthly: 2 }, "cdep"],
    [{ last: 2, yearly: 5 }, "cdp"],
    [{ last: 1 }, "dep", "2026-01-05T01:00Z"],
  ];
  for (const [rules, expected, keepsBefore] of cases) {
    const expired = expiredSnapshots(
      snapshots,
      rules && Retention.fromPartial(rules),
      Date.parse(keepsBefore ?? "1970"),
    );
    t.is(expired.map(({ id }) => id).join(""), expected, JSON.stringify(rules));
  }
  const beforeF = expiredSnapshots(
    snapshots,
    Retention.fromPartial({ last: 1 }),
    0,
    [],
    Date.parse("2026-01-05T02:01Z"),
  );
  t.is(beforeF.map(({ id }) => id).join(""), "acdp", "one that is dated in the future does not push out the newest");
  const keepTwo = (damaged: string) =>
    expiredSnapshots(snapshots, Retention.fromPartial({ last: 2 }), 0, [...damaged])
      .map(({ id }) => id)
      .join("");
  t.deepEqual(["f", "ef", "c"].map(keepTwo), ["acp", "ap", "acdp"], "a damaged backup displaces no whole one");
});
