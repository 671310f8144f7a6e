/** Tests the choice of a manager, with a stand-in for ssh that runs its command here. test/packaging/laptop.test.ts uses a real sshd. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { logIn } from "../../src/client/ssh/login.js";
import { withOneLine } from "../one-line.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { Peer } from "./peer.js";
import { execute, start } from "./run.js";

function laptop(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const ssh = '#!/bin/sh\nfor last; do :; done; printf Welcome; printf Welcome >&2; exec sh -c "$last"\n';
  writeFileSync(join(folder, "ssh"), ssh, { mode: 0o755 });
  return { TSWARM_CONFIG: folder, PATH: `${folder}:${process.env.PATH}` };
}

async function manager(t: ExecutionContext): Promise<Peer> {
  const peer = await Peer.start();
  t.teardown(() => peer.stop());
  return peer;
}

test("a script gets its arguments and input unchanged, and returns nothing of the login's banner", async (t) => {
  const login = await logIn({ host: "a" }, { env: laptop(t) });
  t.teardown(() => login.close());
  const args = ["it's \\0047 \\\\ 100%!\n$HOME ü", ""];
  t.deepEqual(await login.run(`printf '%s|' "$@"\ncat; echo no >&2; exit 3`, { args, input: "in" }), {
    status: 3,
    stdout: `${args[0]}||in`,
    stderr: "no\n",
  });
});

test("the reason of a host that refuses the connection is shown", async (t) => {
  const { status, stderr } = await start(["-s", `ssh://a${process.execPath}/socket`, "node", "ls"], laptop(t)).outcome;
  t.is(status, 1);
  t.regex(
    stderr,
    /^tsctl: a: cannot open .* \(a part of the path is not a directory\)\n {2}Check the path of the socket\.\n$/,
  );
});

test("a host without a manager is passed over, and a write that may have arrived is not repeated", async (t) => {
  const env = laptop(t);
  const [first, second] = await Promise.all([manager(t), manager(t)]);
  const addresses = [`ssh://a${first.socket}`, `ssh://b${second.socket}`];
  await execute(["context", "create", "shop", "-s", addresses.join(",")], env);
  // Earlier releases fail at every command when the current context has a long socket, or several.
  const { contexts } = JSON.parse(readFileSync(join(env.TSWARM_CONFIG, "contexts.json"), "utf8"));
  t.is(contexts.shop.socket, addresses[0]);

  first.overrides.set("createNetwork", () => new Promise(() => first.stop()));
  const create = () => execute(["--context", "shop", "network", "create", "front"], env);
  t.like(withOneLine(await create()), {
    status: 1,
    stderr: `tsctl: the connection to ${addresses[0]} was lost; a change may or may not have been made; check the current state before you try again\n`,
  });
  t.deepEqual(second.calls, []);
  t.like(withOneLine(await create()), {
    status: 0,
    stderr:
      'tsctl: continuing with the manager b, because tsctl cannot use the host a: no manager runs on a; to see why, log in to a and run "tsctl info"\n',
  });
  t.is(second.requests("createNetwork").length, 1);
});
