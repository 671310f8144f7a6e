/** Tests which files and sockets an unprivileged user on a node and the manager's user can open, by trying as those users. */
import { execFile, execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { localSockets, taskSockets } from "../../src/model/nodes/local-sockets.js";
import { type DaemonHost, DaemonHosts } from "../daemon/daemon-host.js";
import { everythingIn } from "./secrets-search.js";

const asRoot = process.getuid?.() === 0 ? test.serial : test.serial.skip;
/** An arbitrary unprivileged uid that differs from the managers'. */
const SHELL_USER = 65_533;
const run = promisify(execFile);

/** A script that tries to read each file or connect to each socket, and prints the paths that it could open. */
const TRY = `
  const fs = require("node:fs"), net = require("node:net");
  const paths = JSON.parse(process.argv[1]);
  const open = (path) => new Promise((done) => {
    const socket = net.connect(path, () => { socket.destroy(); done(true); });
    socket.on("error", () => done(false));
  });
  (async () => {
    const opened = [];
    for (const { path, kind } of paths) {
      let can;
      if (kind === "other") can = await open(path);
      else try { kind === "folder" ? fs.readdirSync(path) : fs.closeSync(fs.openSync(path)); can = true; } catch { can = false; }
      if (can) opened.push(path);
    }
    console.log(JSON.stringify(opened));
  })();
`;

interface Place {
  readonly path: string;
  readonly kind: string;
}

async function openTo(user: number, places: readonly Place[]): Promise<readonly string[]> {
  const { stdout } = await run(process.execPath, ["-e", TRY, JSON.stringify(places)], {
    uid: user,
    gid: user,
    cwd: "/",
    env: { PATH: process.env.PATH },
  });
  return JSON.parse(stdout) as string[];
}

asRoot("another user of the host opens no socket and reads no file; the manager's user only its own", async (t) => {
  t.timeout(180_000);
  const { hosts, directory } = new DaemonHosts(t, `y${process.pid % 10000}`, 1);
  const [host] = hosts as [DaemonHost];
  await host.start();
  await host.node.init({ advertiseAddr: "eth0" });
  await until("it manages", async () => (await host.node.info()).controlAvailable);
  const managerUser = Number(execFileSync("id", ["-u", "nobody"], { encoding: "utf8" }));
  const sockets = localSockets(host.control);
  const places = [...everythingIn(host.stateDir), ...everythingIn(join(directory, "run"))];
  const ofSockets = places.filter(({ kind }) => kind === "other").map(({ path }) => path);
  t.deepEqual(ofSockets.sort(), [...Object.values(sockets), ...Object.values(taskSockets(sockets))].sort());
  t.true(places.some(({ path }) => path.endsWith("manager/raft/keys.json")));

  const shown = await openTo(SHELL_USER, places);
  t.deepEqual(
    shown.filter((path) => !statSync(path).isDirectory()),
    [],
    "another user",
  );
  const managers = await openTo(managerUser, places);
  t.deepEqual(
    managers.filter((path) => !path.startsWith(join(host.stateDir, "manager")) && !statSync(path).isDirectory()).sort(),
    // This user's requests to the Docker Engine API are refused: see test/engine-api/server/live.test.ts.
    [host.control, sockets.info, sockets.support, sockets.docker].sort(),
    "the manager's user, outside of its folder",
  );
  t.true(managers.some((path) => path.endsWith("manager/raft/keys.json")));
  t.false(managers.some((path) => path.startsWith(join(host.stateDir, "certificates"))));
});
