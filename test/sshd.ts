/** Runs Debian's sshd on a host that a test has made. scripts/setup.sh only unpacks it, since an installed one would listen on this machine. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { until } from "../scripts/fabric/poll.js";
import { PROJECT } from "./sources.js";

export interface SshdOptions {
  /** Returns the command line that runs a command as root on the host. Sessions see its files, users and network. */
  readonly onHost: (command: readonly string[]) => readonly string[];
  /** An address of that host. */
  readonly address: string;
  readonly port?: number;
  /** A folder for the keys, which the caller removes. Keys that it has already are kept. */
  readonly folder: string;
  /** The path of that folder on the hosts, where it is another. */
  readonly folderOnHosts?: string;
  /** Further lines of sshd_config(5), such as "SetEnv PATH=/opt/bin". */
  readonly settings?: readonly string[];
}

/** Paths as the hosts see them. */
export interface Sshd {
  /** The private key that logs in as any user whose account is not locked. Only root can read it. */
  readonly key: string;
  readonly knownHosts: string;
  /** An ssh_config(5) with both, for `ssh -F` or as ~/.ssh/config. */
  readonly clientConfig: string;
  readonly stop: () => Promise<void>;
}

const SSHD = join(PROJECT, "build/openssh-server/usr/sbin/sshd");
const LIBRARIES = join(PROJECT, "build/libwrap0/usr/lib");
const MAX_LOG_LENGTH = 10_000;

/**
 * sshd needs an account and an empty folder. Where the host lacks the account, only sshd and its sessions get a copy of /etc/passwd with it, so
 * users must exist before the start. The server ends with its standard input, and so with the test's process.
 */
const START = `folder=$1; shift
mkdir -p /run/sshd
if ! getent passwd sshd >/dev/null; then
  { cat /etc/passwd; echo 'sshd:*:65533:65534::/run/sshd:/usr/sbin/nologin'; } >"$folder/passwd"
  mount --bind "$folder/passwd" /etc/passwd
fi
"$@" </dev/null &
read -r _
kill $!
wait`;

/** Starts a server that is stopped after the test, and resolves when it listens. */
export async function startSshd(t: ExecutionContext, options: SshdOptions): Promise<Sshd> {
  const { onHost, address, port = 22, folder, folderOnHosts = folder, settings = [] } = options;
  const path = (name: string) => join(folderOnHosts, name);
  const write = (name: string, lines: readonly string[]) => writeFileSync(join(folder, name), `${lines.join("\n")}\n`);
  const publicKey = (name: string) => {
    const file = join(folder, name);
    if (!existsSync(file)) execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-C", "", "-f", file]);
    return readFileSync(`${file}.pub`, "utf8").trim();
  };
  mkdirSync(folder, { recursive: true });
  chmodSync(folder, 0o755);
  write("known-hosts", [`${port === 22 ? address : `[${address}]:${port}`} ${publicKey("host-key")}`]);
  write("ssh-config", [`IdentityFile ${path("key")}`, `UserKnownHostsFile ${path("known-hosts")}`, "BatchMode yes"]);
  write("sshd-config", [
    ...settings,
    `Port ${port}`,
    `ListenAddress ${address}`,
    `HostKey ${path("host-key")}`,
    // A file would have to be readable for each user, through all folders above it.
    `AuthorizedKeysCommand /bin/echo ${publicKey("key")}`,
    "AuthorizedKeysCommandUser root",
    "AuthorizedKeysFile none",
    "PasswordAuthentication no",
    "PidFile none",
    "Subsystem sftp internal-sftp",
  ]);
  const libraries = `LD_LIBRARY_PATH=${join(LIBRARIES, readdirSync(LIBRARIES)[0]!)}`;
  const [program, ...args] = onHost([
    ...["unshare", "--mount", "--propagation", "slave", "sh", "-c", START, "sh", folderOnHosts],
    ...["env", libraries, SSHD, "-D", "-e", "-f", path("sshd-config")],
  ]);
  const server = spawn(program!, args, { stdio: ["pipe", "ignore", "pipe"] });
  const ended = once(server, "exit");
  let log = "";
  server.stderr.on("data", (text: Buffer) => {
    log = (log + text.toString()).slice(-MAX_LOG_LENGTH);
  });
  const stop = async () => {
    server.stdin.destroy();
    await ended;
  };
  t.teardown(async () => {
    if (!t.passed) t.log(log);
    await stop();
  });
  await until("sshd listens", () => log.includes("Server listening on"));
  return { key: path("key"), knownHosts: path("known-hosts"), clientConfig: path("ssh-config"), stop };
}
