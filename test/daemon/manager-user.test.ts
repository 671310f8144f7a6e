/** Tests the user of the manager's process, and what that user has access to. */
import {
  chmodSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { linkedSocket } from "../../src/daemon/manager/linked-socket.js";
import {
  allowTraversal,
  asUser,
  canWriteIn,
  ensureOwnedFolder,
  findManagerUser,
  inaccessibleAncestor,
  managerEnvironment,
} from "../../src/daemon/manager/manager-user.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PASSWD =
  "root:x:0:0::/root:/bin/sh\ntswarm-manager:x:990:991::/:/usr/sbin/nologin\nbob:x:1000:1000::/:\nbroken\n";
const passwd = () => PASSWD;
const USER = { name: "nobody", uid: 65_534, gid: 65_534 };
const asRoot = process.getuid?.() === 0 ? test : test.skip;

test("the manager runs as the default user, or as a configured one", (t) => {
  t.deepEqual(findManagerUser(undefined, 0, passwd), { name: "tswarm-manager", uid: 990, gid: 991 });
  t.deepEqual(findManagerUser("bob", 0, passwd), { name: "bob", uid: 1000, gid: 1000 });
  t.is(findManagerUser("root", 0, passwd), undefined);
  t.is(
    findManagerUser(undefined, 0, () => "root:x:0:0::/:\n"),
    undefined,
  );
  t.is(findManagerUser(undefined, 1000, passwd), undefined, "only root can be another");
  t.throws(() => findManagerUser("eve", 0, passwd), { message: /--manager-user: user eve not found/ });
});

test("the manager's process has no groups or capabilities, cannot gain privileges, and gets a minimal environment", (t) => {
  t.deepEqual(asUser(undefined, ["node", "x"]), ["node", "x"]);
  t.deepEqual(asUser(USER, ["node", "x"]), [
    ...["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--no-new-privs"],
    ...["--inh-caps=-all", "--bounding-set=-all", "--", "node", "x"],
  ]);
  const own = { PATH: "/bin", TZ: "UTC", HOME: "/root", SECRET: "s", NOTIFY_SOCKET: "/n" };
  t.deepEqual(managerEnvironment(own), { PATH: "/bin", TZ: "UTC" });
});

asRoot("a folder becomes its own, but nothing that a name in it leads to", (t) => {
  const path = temporaryDirectory(t);
  const own = join(path, "a", "manager");
  const foreign = join(path, "foreign");
  const linked = join(path, "linked");
  for (const file of [foreign, linked]) writeFileSync(file, "");
  mkdirSync(join(own, "raft"), { recursive: true });
  writeFileSync(join(own, "raft", "log"), "");
  symlinkSync(foreign, join(own, "symbolic"));
  linkSync(linked, join(own, "hard"));
  ensureOwnedFolder(own, USER, 0o700);
  for (const part of ["", "raft", "raft/log", "symbolic"]) t.is(lstatSync(join(own, part)).uid, USER.uid, part);
  for (const file of [foreign, linked]) t.is(statSync(file).uid, 0, file);
  t.is(statSync(own).mode & 0o777, 0o700);
  t.is(statSync(join(path, "a")).uid, 0);
  // Files that were created in the folder since are left alone.
  writeFileSync(join(own, "later"), "");
  ensureOwnedFolder(own, USER, 0o700);
  t.is(statSync(join(own, "later")).uid, 0);
});

asRoot("it goes through what is root's, and reads nothing there", (t) => {
  const path = temporaryDirectory(t);
  allowTraversal(path, USER);
  t.like(statSync(path), { uid: 0, gid: USER.gid });
  t.is(statSync(path).mode & 0o777, 0o710);
  const open = temporaryDirectory(t);
  chmodSync(open, 0o711);
  allowTraversal(open, USER);
  t.is(statSync(open).gid, 0, "open to all it was before");
});

asRoot("whether it can make a socket is seen before it tries", (t) => {
  const path = temporaryDirectory(t);
  t.false(canWriteIn(path, USER));
  t.true(canWriteIn(path, undefined));
  chmodSync(path, 0o777);
  t.true(canWriteIn(path, USER));
});

asRoot("a socket where it can make none is a link to one that it can", (t) => {
  const path = temporaryDirectory(t);
  const socket = join(path, "swarm.sock");
  chmodSync(path, 0o755);
  for (let start = 0; start < 2; start++) {
    const own = linkedSocket(socket, USER);
    t.is(own, join(path, "manager-socket", "swarm.sock"));
    t.is(readlinkSync(socket), "manager-socket/swarm.sock");
    t.is(statSync(dirname(own)).uid, USER.uid);
  }
  t.is(linkedSocket(socket, undefined), socket);
  t.false(readdirSync(path).includes("swarm.sock"), "the link is gone");
  writeFileSync(socket, "kept");
  t.throws(() => linkedSocket(socket, USER), { message: /exists and is not a socket/ });
  chmodSync(path, 0o700);
  t.throws(() => linkedSocket(join(path, "other.sock"), USER), {
    message: /has no permission to access .*; .*run "chmod o\+x/,
  });
});

asRoot("whether it can reach its program is seen before it tries", (t) => {
  const path = temporaryDirectory(t);
  mkdirSync(join(path, "bin"));
  writeFileSync(join(path, "bin/program"), "");
  t.is(inaccessibleAncestor(join(path, "bin/program"), USER), path);
  t.is(inaccessibleAncestor(join(path, "bin/program"), undefined), undefined);
  chmodSync(path, 0o711);
  t.is(inaccessibleAncestor(join(path, "bin/program"), USER), undefined);
});
