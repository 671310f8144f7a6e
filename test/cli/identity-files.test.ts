/** Tests key files for SSH, with a stand-in for ssh that lets only one key in, and runs its command here. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { saveNodeHosts, saveSshContext } from "../../src/cli/context/save.js";
import { withKnownKeys } from "../../src/cli/upgrade/known-hosts.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { Peer } from "./peer.js";
import { execute } from "./run.js";

const REFUSE = 'echo "Permission denied (publickey)." >&2; exit 255';

function laptop(t: ExecutionContext, onLogin = 'for last; do :; done; exec sh -c "$last"') {
  const folder = temporaryDirectory(t);
  const key = join(folder, "my key.pem");
  writeFileSync(key, "");
  const ssh = `#!/bin/sh\ncase "$*" in *"-i ${key} "*) ${onLogin} ;; *) ${REFUSE} ;; esac\n`;
  writeFileSync(join(folder, "ssh"), ssh, { mode: 0o755 });
  writeFileSync(join(folder, "docker"), `#!/bin/sh\n${REFUSE}\n`, { mode: 0o755 });
  return { key, env: { TSWARM_CONFIG: folder, PATH: `${folder}:${process.env.PATH}` } };
}

for (const command of ["setup", "upgrade"]) {
  test(`${command} says how to use a key file, takes one, and finds that of a context`, async (t) => {
    const { key, env } = laptop(t, 'echo "the key fits" >&2; exit 255');
    const said = async (...more: string[]) => (await execute([command, "ubuntu@a", ...more], env)).stderr;
    t.regex(await said(), /^ubuntu@a: the SSH login was refused\n.*--identity-file.* {2}ssh ubuntu@a\n/ms);
    t.regex(await said("-i", `${key}.old`), /--identity-file: there is no file /);
    t.regex(await said("-i", key), /ubuntu@a: the key fits/);
    saveSshContext(env, "shop", [{ user: "ubuntu", host: "a", identityFiles: [key] }]);
    t.regex(await said(), /ubuntu@a: the key fits/);
  });
}

test("a context keeps the key of a worker when setup runs again", (t) => {
  const { key, env } = laptop(t);
  saveSshContext(env, "shop", [{ host: "a" }]);
  saveNodeHosts(env, "shop", [["id", { host: "b", identityFiles: [key] }]]);
  saveSshContext(env, "shop", [{ host: "a" }]);
  t.deepEqual(withKnownKeys(env, [{ host: "a" }, { host: "b" }], []), [
    { host: "a" },
    { host: "b", identityFiles: [key] },
  ]);
});

test("commands log in with the key of their context, and docker-context says how Docker gets it", async (t) => {
  const { key, env } = laptop(t);
  const peer = await Peer.start();
  t.teardown(() => peer.stop());
  const tsctl = (...args: string[]) => execute(args, env);
  await tsctl("context", "create", "shop", "-s", `ssh://a${peer.socket}`);
  await tsctl("context", "use", "shop");
  t.regex((await tsctl("node", "ls")).stderr, /the SSH login was refused/);
  t.is((await tsctl("context", "update", "shop", "-i", key)).status, 0);
  t.is((await tsctl("node", "ls")).status, 0);
  const { status, stderr } = await tsctl("docker-context");
  t.is(status, 1);
  t.true(stderr.includes(`    Host a\n      IdentityFile "${key}"\n`), stderr);
  t.true(stderr.includes(`ssh-add '${key}'`), stderr);
});
