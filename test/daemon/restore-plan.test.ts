/** Tests the choices of `tswarmd restore --repository`, and its command line. */
import test from "ava";
import { Snapshot } from "../../src/api/generated/tswarm/v1/restic.js";
import { timestampOf } from "../../src/api/time.js";
import type { HostInterface } from "../../src/daemon/addresses/interfaces.js";
import { type DaemonCommand, daemonProgram } from "../../src/daemon/options.js";
import type { Membership } from "../../src/daemon/state/membership.js";
import {
  backupAt,
  checkOneCluster,
  restoredMembership,
  storeEnvironment,
} from "../../src/daemon/state/restore-plan.js";

const BACKUPS = [1500, 5500].map((ms) => Snapshot.fromPartial({ id: String(ms), time: timestampOf(ms) }));

test("the newest backup up to a time is chosen, by the whole seconds that lists show", (t) => {
  t.deepEqual(
    [undefined, 5000, 4999, 1000].map((atMs) => backupAt(BACKUPS, atMs).id),
    ["5500", "5500", "1500", "1500"],
  );
  t.throws(() => backupAt(BACKUPS, 999), { message: /the oldest backup is from 1970-01-01T00:00:01Z/ });
  t.throws(() => backupAt([]), { message: /has no backup/ });
});

test("the newest backup is not taken for granted when earlier ones are of another cluster", (t) => {
  const check = (...rows: readonly (readonly [cluster: string, bytes: number])[]) =>
    checkOneCluster(
      rows.map(([cluster, bytes], seconds) => ({
        ...Snapshot.fromPartial({ time: { seconds }, bytes, nodeName: `host-${cluster}` }),
        labels: Object.fromEntries(cluster === "" ? [] : [["cluster", cluster]]),
      })),
    );
  t.notThrows(() => check());
  t.notThrows(() => check(["", 900], ["a", 900], ["a", 50]), "an upgrade, and a log that was compacted");
  t.throws(() => check(["a", 90], ["a", 90], ["b", 90], ["b", 90]), {
    message: /with --at 1970-01-01T00:00:03Z \(host-b, 90 bytes\) or --at 1970-01-01T00:00:01Z \(host-a, 90 bytes\)$/,
  });
  t.throws(() => check(["", 900], ["b", 50], ["b", 50]), { message: /or --at 1970-01-01T00:00:00Z/ });
});

test("only the store's variables are taken from the environment", (t) => {
  const environment = { AWS_ACCESS_KEY_ID: "a", RESTIC_REST_USERNAME: "b", RESTIC_PASSWORD: "c", PATH: "/bin" };
  t.is(storeEnvironment(environment).toString(), "AWS_ACCESS_KEY_ID=a\nRESTIC_REST_USERNAME=b\n");
});

const SAVED: Membership = {
  nodeId: "a",
  role: "manager",
  isExpelled: false,
  joinAddresses: ["10.1.0.2:2377"],
  managers: [
    { nodeId: "a", address: "10.1.0.1:2377" },
    { nodeId: "b", address: "10.1.0.2:2377" },
  ],
  settings: { hostname: "old", listenAddress: "0.0.0.0:2377", dataPathAddress: "10.2.0.1", dataPathPort: 4790 },
};
const hostWith = (...addresses: string[]) =>
  addresses.map((address, at) => ({ name: `eth${at}`, addresses: [address], isUp: true }) as unknown as HostInterface);

test("a restored manager forgets the other managers, its name, and addresses that its new host lacks", (t) => {
  const { settings, managers, joinAddresses } = restoredMembership(SAVED, {}, hostWith("10.9.0.1"));
  t.deepEqual([managers, joinAddresses], [[{ nodeId: "a", address: "10.9.0.1:2377" }], []]);
  t.like(settings, { hostname: undefined, dataPathAddress: undefined, dataPathPort: 4790 });
});

test("a restored manager keeps the addresses that its new host has, and does not guess among others", (t) => {
  const { settings } = restoredMembership(SAVED, {}, hostWith("10.2.0.1", "10.1.0.1"));
  t.like(settings, { advertiseAddress: "10.1.0.1:2377", dataPathAddress: "10.2.0.1" });
  const other = hostWith("10.8.0.1", "10.9.0.1");
  t.throws(() => restoredMembership(SAVED, {}, other), { message: /--advertise-addr/ });
  t.is(restoredMembership(SAVED, { advertise: "eth1" }, other).settings.advertiseAddress, "10.9.0.1:2377");
});

function read(line: string): DaemonCommand | undefined {
  let command: DaemonCommand | undefined;
  const program = daemonProgram((one) => {
    command = one;
  });
  for (const one of program.commands) one.exitOverride().configureOutput({ writeErr: () => {} });
  program.parse(["restore", ...line.split(" ").filter(Boolean)], { from: "user" });
  return command;
}

test("restore takes a file or a target, and refuses flags that would have no effect", (t) => {
  t.like(read("/backup"), { kind: "restore", restoring: { backup: "/backup", keyFile: "-" } });
  t.like(read("--repository s3:host/bucket -o s3.region=a=b --file ca-cert=/ca --at 1970-01-01T01:00:01+01:00"), {
    kind: "restore-target",
    restoring: { options: { "s3.region": "a=b" }, files: { "ca-cert": "/ca" }, atMs: 1000 },
  });
  const refusals: Readonly<Record<string, RegExp>> = {
    "": /missing required argument/,
    "/backup --repository /share": /not both/,
    "/backup --at 2026-01-01T00:00Z": /--at requires --repository/,
    "--repository /share --at 2026-02-30T00:00Z": /Must be a time/,
    "/backup --rehearsal": /--rehearsal requires --repository/,
    "--repository /share --unlock-key-file key": /requires --rehearsal/,
    "--repository /share --rehearsal --unlock-key-file -": /only one of .* can be standard input/,
    "--repository /share --at 1": /Must be a time/,
    "--repository /share --file key": /KEY=VALUE/,
  };
  for (const [line, message] of Object.entries(refusals)) t.throws(() => read(line), { message }, line);
});
