import { mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { checkLeave, removeClusterState } from "../../src/daemon/node/leave.js";
import {
  isMarkedJoining,
  type Membership,
  markJoining,
  otherManagers,
  readMembership,
  unmarkJoining,
  writeMembership,
} from "../../src/daemon/state/membership.js";
import { StateDirectory } from "../../src/daemon/state/state-directory.js";
import { temporaryDirectory } from "../temporary-directory.js";

const ME = "me".padEnd(25, "0");
const MEMBER: Membership = {
  nodeId: ME,
  role: "manager",
  isExpelled: false,
  joinAddresses: ["m1:2377", "10.0.0.3:2377"],
  managers: [
    { nodeId: ME, address: "10.0.0.3:2377" },
    { nodeId: "one", address: "10.0.0.1:2377" },
  ],
  settings: { hostname: "host3", dataPathPort: 4789 },
};

test("the membership file round-trips, is private to its owner, and leaves no temporary file", (t) => {
  const path = temporaryDirectory(t);
  t.is(readMembership(path), undefined);
  writeMembership(path, MEMBER);
  writeMembership(path, { ...MEMBER, role: "worker" });
  t.deepEqual(readMembership(path), { ...MEMBER, role: "worker" });
  t.deepEqual(readdirSync(path), ["membership.json"]);
  t.is(statSync(join(path, "membership.json")).mode & 0o777, 0o600);
});

test("a corrupt membership file is rejected in one line with a remedy", (t) => {
  const path = temporaryDirectory(t);
  for (const text of [
    "",
    "{",
    "[]",
    "{}",
    JSON.stringify({ ...MEMBER, role: "king" }),
    JSON.stringify({ ...MEMBER, nodeId: "../me" }),
    JSON.stringify({ ...MEMBER, managers: [{}] }),
  ]) {
    writeFileSync(join(path, "membership.json"), text);
    const error = t.throws(() => readMembership(path), {
      name: "MembershipError",
      message: /membership\.json .*; restore the file from a backup/,
    });
    t.false(error?.message.includes("\n"));
  }
});

test("the list of other managers excludes every address of this node", (t) => {
  t.deepEqual(otherManagers(MEMBER), ["10.0.0.1:2377", "m1:2377"]);
});

test("a stopped manager with peers needs --force to leave", (t) => {
  t.throws(() => checkLeave(MEMBER), {
    message: /one of the cluster's 2 managers, .*tsctl leave.*--force/,
  });
  t.notThrows(() => checkLeave({ ...MEMBER, managers: [MEMBER.managers[0]!], joinAddresses: [] }));
  t.notThrows(() => checkLeave({ ...MEMBER, role: "worker" }));
  t.notThrows(() => checkLeave(undefined));
});

test("the joining marker is set and cleared, and clearing is idempotent", (t) => {
  const path = temporaryDirectory(t);
  t.false(isMarkedJoining(path));
  markJoining(path);
  t.true(isMarkedJoining(path));
  unmarkJoining(path);
  unmarkJoining(path);
  t.false(isMarkedJoining(path));
});

test("removing the cluster state leaves only volumes, even after an interrupted write", (t) => {
  const path = temporaryDirectory(t);
  const state = StateDirectory.open(path);
  for (const part of ["tasks", "task-volumes", "manager", "certificates", "volumes"]) mkdirSync(join(path, part));
  markJoining(path);
  writeMembership(path, MEMBER);
  writeFileSync(join(path, "membership.json.new"), "{");
  removeClusterState(state);
  state.unlock();
  t.deepEqual(readdirSync(path), ["volumes"]);
});
