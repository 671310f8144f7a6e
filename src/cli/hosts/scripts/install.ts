/** Installs tswarm's package, and programs from the system's own repositories, on a host. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { SshLogin } from "../../../client/ssh/login.js";
import { type ChangeOptions, changeHost } from "./change.js";
import type { PackageFormat } from "./system.js";

export interface Installation extends Pick<ChangeOptions, "onStep" | "signal"> {
  readonly format: PackageFormat;
  /** The path of tswarm's package on this machine. */
  readonly file?: string | undefined;
  /** Packages of the system. With some, those that they and tswarm recommend are installed too. */
  readonly packages?: readonly string[];
  /** With autolock, the key for the manager that the installation restarts. */
  readonly unlockKey?: string | undefined;
}

const LOG = "/var/log/tswarm-install.log";
const LOCK_WAIT_SECONDS = 600;
/** Exists from the start of an installation until it has succeeded. Only dpkg keeps such a record itself. */
const UNFINISHED = "/var/cache/tswarm-install.unfinished";

/** A condition for sh: an installation of tswarm was interrupted, or has failed. */
export const IS_UNFINISHED = `[ -e ${UNFINISHED} ] || dpkg-query -W -f '\${db:Status-Status}' tswarm | grep -qE '^(half-|unpacked)'`;

/** The host unlocks its manager itself, since tsctl may be gone by then, and a cluster whose only manager is locked cannot tell the key again. */
const UNLOCK = `read -r key
unlock() {
  [ -n "$key" ] && systemctl start tswarm-manager.service 2>/dev/null || return 0
  for _ in $(seq 30); do
    answer=$(printf '%s\\n' "$key" | tsctl unlock 2>&1) && break
    case $answer in *'not locked'*) break ;; esac
    sleep 1
  done
}
`;

/**
 * A program for awk that prints the first error of apt, dpkg or dnf as one line. The indented lines after it name the packages, and apt lists
 * those before its own last words.
 */
export const FIRST_ERROR = `text != "" && (!/^ / || ++lines > 3) { exit }
text != "" || /^(E: |Error|Problem|No match for|dpkg: (error|dependency)|install.sh: |tswarm: cannot install )/ { $1 = $1; text = text " " $0 }
/^The following packages have unmet dependencies/ { text = " unmet dependencies:" }
/^The following packages will be REMOVED/ { text = " apt would have to remove" }
END { print substr(text, 2) }`;

/**
 * The input is a line with the unlock key, and then the package. The arguments are the package's checksum, which is empty without one, the file's name,
 * and the system's packages.
 */
const RECEIVE = `${UNLOCK}sum=$1 folder=/var/cache/tswarm-install file= stale=
rm -rf $folder; mkdir -p $folder; trap 'rm -rf $folder; unlock' EXIT
if [ -n "$sum" ]; then
  step sending the package; file=$folder/$2
  cat >$file || fail "cannot write $file; check whether the disk is full"
  [ "$(sha256sum <$file)" = "$sum  -" ] || fail "the package was damaged on its way to the host; try again"
  : >${UNFINISHED}
fi
shift 2; : >${LOG}
# A script of the package outlives a dpkg that is killed. It keeps the output open, and so locked.
logged() {
  status=0; { flock -s 1; "$@" || status=$?; } </dev/null >$folder/output 2>&1
  [ $status = 0 ] || flock -w 300 $folder/output true || :
  cat $folder/output >>${LOG}; return $status
}
failed() {
  reason=$(awk '${FIRST_ERROR}' $folder/output)
  fail "the installation failed: \${reason:-$(tail -n1 $folder/output)}$stale (see ${LOG} on the host)"
}
`;

/** apt can wait for only one of its locks, and dpkg for none. needrestart would restart services, and ask questions. */
const APT = `export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
patiently() {
  label=$1 end=$(($(date +%s) + ${LOCK_WAIT_SECONDS})); shift; step "$label"
  until logged "$@"; do
    grep -qE 'Could not get lock|lock (was|is) locked by' $folder/output && [ "$(date +%s)" -lt $end ] || return 1
    step waiting for another program that uses apt; sleep 2
  done
}
update() {
  patiently "updating apt's lists" apt-get update || :
  stale=$(sed -nE '/^(E: |W: Failed to fetch)/ { s/^.../; apt-get update has failed too: /p; q }' $folder/output)
}
install() {
  patiently "installing with apt" apt-get install -y --reinstall --allow-downgrades --no-remove -o Dpkg::Use-Pty=0 \\
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@" $file
}
if [ -n "$(ls /var/lib/dpkg/updates; dpkg --audit 2>&1)" ]; then
  patiently "finishing an interrupted installation" dpkg --force-confdef --force-confold --configure -a || :
fi
if [ $# != 0 ]; then update; install "$@" || failed
elif ! install --no-install-recommends; then
  # New lists help only with a dependency that is missing, and not once dpkg has begun.
  ! grep -q '^E: Sub-process' $folder/output && update && install --no-install-recommends || failed
fi`;

const INSTALL: Readonly<Record<PackageFormat, string>> = {
  deb: APT,
  // dnf would skip a version that rpm has already, although its installation is unfinished.
  rpm: `step installing with dnf; verb=install
if [ $# = 0 ] && rpm --quiet -q "$(rpm -qp $file)"; then verb=reinstall; fi
logged dnf $verb -y "$@" $file || failed`,
  tar: `step installing; logged tar -xf $file -C $folder --no-same-owner && logged $folder/tswarm-*/install.sh || failed`,
};

/** Never removes a package, and keeps changed configuration files. @throws SshError */
export async function installOnHost(login: SshLogin, installation: Installation): Promise<void> {
  const { format, file, packages = [], unlockKey = "", ...options } = installation;
  const hash = createHash("sha256");
  if (file !== undefined) await pipeline(createReadStream(file), hash);
  async function* input(): AsyncIterable<Buffer> {
    yield Buffer.from(`${unlockKey}\n`);
    if (file !== undefined) yield* createReadStream(file);
  }
  await changeHost(login, `${RECEIVE}${INSTALL[format]}\n[ -z "$file" ] || rm ${UNFINISHED}`, {
    ...options,
    args: [file === undefined ? "" : hash.digest("hex"), `tswarm.${format}`, ...packages],
    input: Readable.from(input(), { objectMode: false }),
  });
}
