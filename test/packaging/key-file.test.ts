/** Tests `tsctl setup -i` with the real ssh and sshd. The server only confirms a login, so no script of setup runs. */
import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { execute } from "../cli/run.js";
import { ownLoopbackAddress } from "../loopback-address.js";
import { startSshd } from "../sshd.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PORT = 2222;
/** The server makes a folder in /run, which must not stay on this machine. */
const WITH_OWN_RUN = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && exec "$@"', "sh"];

test("setup logs in with the key file of -i, and explains why ssh ignores an exposed one", async (t) => {
  const folder = temporaryDirectory(t);
  const address = ownLoopbackAddress();
  const sshd = await startSshd(t, {
    onHost: (command) => [...WITH_OWN_RUN, ...command],
    address,
    port: PORT,
    folder,
    settings: ["ForceCommand echo the key fits >&2; exit 1"],
  });
  const [key, otherKey, config] = [join(folder, "my key.pem"), join(folder, "other-key"), join(folder, "laptop")];
  copyFileSync(sshd.key, key);
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", otherKey]);
  // ssh ignores $HOME, so only -F keeps it from the keys and the known hosts of whoever runs the test.
  writeFileSync(config, `IdentityFile ${otherKey}\nUserKnownHostsFile ${sshd.knownHosts}\nBatchMode yes\n`);
  writeFileSync(join(folder, "ssh"), `#!/bin/sh\nexec /usr/bin/ssh -F ${config} "$@"\n`, { mode: 0o755 });
  const env = { TSWARM_CONFIG: folder, PATH: `${folder}:${process.env.PATH}` };
  const said = async (...flags: readonly string[]) =>
    (await execute(["setup", "--dry-run", `root@${address}:${PORT}`, ...flags], env)).stderr;

  t.regex(await said(), /: the SSH login was refused\n.*--identity-file/s);
  t.regex(await said("-i", key), /:2222: the key fits\n/);
  chmodSync(key, 0o644);
  const exposed = await said("-i", key);
  t.regex(exposed, /ssh ignores the key file/);
  t.true(exposed.includes(`chmod 600 '${key}'`), exposed);
});
