/** Runs Debian's sshd on the hosts of a cluster, for comparisons with what people do over SSH. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type { Cluster } from "../scripts/fabric/cluster.js";

/** Where scripts/bench.sh unpacks Debian's packages. */
const BUILD = resolve(import.meta.dirname, "..");
const PORT = 2222;
/** sshd needs an account and a folder of its own, which the machine does not have without the package. */
const SETUP = 'mount --bind "$0" /etc/passwd; mount -t tmpfs -o mode=755 run /run; mkdir /run/sshd; exec "$@"';

/** Starts a server on every host; they end with the cluster. @returns a file for `ssh -F` that logs in as root */
export async function startSshds(cluster: Cluster): Promise<string> {
  const path = (name: string) => join(cluster.directory, "ssh", name);
  mkdirSync(path(""));
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", path("key")]);
  writeFileSync(path("passwd"), "root:*:0:0::/:/bin/sh\nsshd:*:65533:65534::/run/sshd:/usr/sbin/nologin\n");
  writeFileSync(path("known_hosts"), `* ${readFileSync(path("key.pub"), "utf8")}`);
  writeFileSync(
    path("config"),
    `Port ${PORT}\nIdentityFile ${path("key")}\nUserKnownHostsFile ${path("known_hosts")}\n`,
  );
  const libraries = join(BUILD, "libwrap0/usr/lib");
  for (const { name, address } of cluster.hosts) {
    const settings = [
      `ListenAddress=${address}:${PORT}`,
      `AuthorizedKeysFile=${path("key.pub")}`,
      "StrictModes=no",
      "PasswordAuthentication=no",
      "PidFile=none",
      `SetEnv=PATH=${dirname(process.execPath)}:/usr/bin:/bin`,
    ];
    cluster.spawn(name, [
      ...["unshare", "--mount", "sh", "-ec", SETUP, path("passwd")],
      ...["env", `LD_LIBRARY_PATH=${join(libraries, readdirSync(libraries)[0]!)}`],
      ...[join(BUILD, "openssh-server/usr/sbin/sshd"), "-D", "-f", "/dev/null", "-h", path("key")],
      ...settings.flatMap((setting) => ["-o", setting]),
    ]);
    await cluster.until(`sshd listens on ${name}`, () =>
      cluster.run(name, ["ss", "-ltn"]).includes(`${address}:${PORT}`),
    );
  }
  return path("config");
}
