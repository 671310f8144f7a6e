/**
 * Tests that no package is installed below the cluster's level. The packages are small, but have the real scripts, also those of 0.7.0. dpkg and apt
 * run on a throw-away layer above this machine's files, with stand-ins for systemd and for tswarm's programs.
 */
import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { PREVIOUS_COMMIT as COMMIT } from "../../scripts/series/list.js";
import type { PackageFormat } from "../../src/packages/version.js";
import { smallPackage } from "../packages/small-package.js";
import { skipWithout } from "../skip-without.js";
import { PROJECT, sourceText } from "../sources.js";
import { temporaryDirectory } from "../temporary-directory.js";

const VERSIONS = {
  old: "0.7.0+20270101000000.aaaaaaaaaaaa",
  new: "0.8.0+20270201000000.bbbbbbbbbbbb",
  rebuilt: "0.8.0+20270115000000.cccccccccccc",
} as const;
const TEMPLATES = [
  ...["preinst", "postinst", "prerm", "postrm"].map((name) => `debian/${name}.sh`),
  "others/install.sh",
];
const RISEN = "echo '2 0.8.0' >/var/lib/swarmd/cluster-level";
const REFUSAL =
  /tswarm: cannot install 0.7.0, because .* level 2, which needs tswarm 0.8.0 or later.\n.* recovery from backups/;

/** The arguments are the folder with the packages, which becomes /mnt, and a script. The stand-ins write their calls to /mnt/calls. */
const HOST = `set -e; cd "$1"; mkdir layer; mount -t tmpfs tmpfs layer; mkdir layer/upper layer/work layer/root
mount -t overlay overlay -o lowerdir=/,upperdir=layer/upper,workdir=layer/work layer/root
mount --bind "$1" layer/root/mnt; cd layer/root
for folder in run tmp dev var/lib/dpkg var/lib/apt etc/apt; do mount -t tmpfs tmpfs $folder; done
touch dev/null; mount --bind /dev/null dev/null
mkdir -p run/systemd/system var/lib/dpkg/info var/lib/dpkg/updates var/lib/swarmd
printf 'Package: system\\nStatus: install ok installed\\nVersion: 1\\nArchitecture: all\\nMaintainer: none\\nDescription: none\\n%s\\n' \\
  'Provides: libc6 (= 3), libstdc++6 (= 99), libgcc-s1, libatomic1, mount, kmod, systemd' >var/lib/dpkg/status
touch var/lib/dpkg/info/system.list var/lib/dpkg/info/system.md5sums
for name in systemctl systemd-sysusers deb-systemd-invoke deb-systemd-helper; do
  rm -f usr/bin/$name; printf '#!/bin/sh\\necho %s "$@" >>/mnt/calls\\n' $name >usr/bin/$name; chmod +x usr/bin/$name
done
exec chroot . env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -ec "cd /mnt; $2"`;

const git = (...args: readonly string[]) => spawnSync("git", ["-C", PROJECT, ...args], { encoding: "utf8" });
const declare: ReturnType<typeof skipWithout> =
  process.getuid?.() !== 0
    ? skipWithout("root")
    : git("cat-file", "-e", COMMIT).status === 0
      ? test
      : skipWithout(`the commit ${COMMIT}`);

/** Runs a command on a host that a script has prepared, and then another script. The packages are old.deb, new.deb and so on. */
async function attempt(t: ExecutionContext, format: PackageFormat, before: string, command: string, after: string) {
  const folder = temporaryDirectory(t);
  for (const [name, version] of Object.entries(VERSIONS)) {
    const source = (path: string) =>
      name === "old" ? git("show", `${COMMIT}:packaging/${path}`).stdout : sourceText(`packaging/${path}`);
    const texts = {
      "usr/lib/tswarm/bin/host-setup": source("host-setup.sh"),
      "usr/lib/tswarm/bin/tswarmd": "#!/bin/sh\n",
    };
    const templates = Object.fromEntries(TEMPLATES.map((path) => [path, source(path)]));
    const architecture = process.arch === "arm64" ? "arm64" : "amd64";
    mkdirSync(join(folder, name));
    writeFileSync(
      join(folder, `${name}.${format}`),
      await smallPackage({ format, architecture }, version, { texts, templates }),
    );
  }
  const script = `${before}; : >calls; status=0; ${command} >said 2>&1 || status=$?; echo $status >status; cp calls called
    cp /usr/lib/tswarm/build/package/version.txt version; { ${after}; } >after 2>&1`;
  await promisify(execFile)("unshare", ["--mount", "--net", "--pid", "--fork", "sh", "-c", HOST, "sh", folder, script]);
  const read = (name: string) => readFileSync(join(folder, name), "utf8").trim();
  return {
    status: Number(read("status")),
    said: read("said"),
    calls: read("called"),
    version: read("version"),
    after: read("after"),
  };
}

const APT = "apt-get install -y --allow-downgrades -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0";
const STATE = `dpkg --audit; dpkg --verify tswarm; dpkg-query -W -f '\${db:Status-Abbrev}\${Version}' tswarm`;

for (const install of ["dpkg -i", APT]) {
  const name = install.split(" ")[0];
  declare(`${name} refuses 0.7.0 once the level has risen, and leaves the host as it was`, async (t) => {
    const result = await attempt(t, "deb", `dpkg -i new.deb; ${RISEN}`, `${install} ./old.deb`, STATE);
    t.log(result.said);
    t.not(result.status, 0);
    t.regex(result.said, REFUSAL);
    t.like(result, { calls: "", version: VERSIONS.new, after: `ii ${VERSIONS.new}-1` });
  });

  declare(`${name} installs 0.7.0 until then`, async (t) => {
    const result = await attempt(t, "deb", "dpkg -i new.deb", `${install} ./old.deb`, STATE);
    t.like(result, { status: 0, version: VERSIONS.old, after: `ii ${VERSIONS.old}-1` });
    t.regex(result.calls, /restart tswarmd.service/);
  });
}

declare("dpkg refuses 0.7.0 also after an interrupted installation, which can then be finished", async (t) => {
  const before = `dpkg -i rebuilt.deb; ${RISEN}; dpkg --unpack new.deb`;
  const result = await attempt(t, "deb", before, "dpkg -i old.deb", `dpkg --configure -a >/dev/null; ${STATE}`);
  t.log(result.said);
  t.not(result.status, 0);
  t.regex(result.said, REFUSAL);
  t.like(result, { calls: "", version: VERSIONS.new, after: `ii ${VERSIONS.new}-1` });
});

declare("an earlier build of the level's release is installed, and the package can be removed", async (t) => {
  const result = await attempt(t, "deb", `dpkg -i new.deb; ${RISEN}`, "dpkg -i rebuilt.deb", "dpkg --purge tswarm");
  t.like(result, { status: 0, version: VERSIONS.rebuilt });
});

const unpacked = (name: string) => `tar -xf ${name}.tar -C ${name} --strip-components 1`;
const HIGHER = "echo '5 0.10.0' >/var/lib/swarmd/cluster-level";

for (const [format, before, command] of [
  ["deb", "dpkg -i old.deb", "dpkg -i new.deb"],
  ["tar", `${unpacked("old")}; ${unpacked("new")}; old/install.sh`, "new/install.sh"],
] as const) {
  declare(`${format}: this release refuses its own installation below a level`, async (t) => {
    const result = await attempt(t, format, `${before}; ${HIGHER}`, command, ":");
    t.not(result.status, 0);
    t.regex(result.said, /cannot install 0.8.0, .* needs tswarm 0.10.0 or later/);
    t.is(result.version, VERSIONS.old);
  });
}

declare("the archive of 0.7.0 cannot be refused, but its units do not start at a higher level", async (t) => {
  const starts = `starts() { for unit in tswarmd tswarm-manager; do
    eval "$(sed -n 's/^ExecStartPre=+//p' /usr/lib/systemd/system/$unit.service.d/level.conf)" && echo $unit starts || :
  done; }`;
  const before = `${starts}; ${unpacked("old")}; ${unpacked("new")}; new/install.sh`;
  const after = `starts; ${RISEN}; starts; new/install.sh >/dev/null; starts
    new/install.sh --remove >/dev/null; find /usr/lib/systemd -name 'tswarm*'`;
  const result = await attempt(t, "tar", before, "old/install.sh", after);
  t.like(result, { status: 0, version: VERSIONS.old });
  const started = ["tswarmd starts", "tswarm-manager starts"];
  const refused = "the installed tswarm is too old for the level of this cluster: install tswarm 0.8.0 or later again";
  t.deepEqual(result.after.split("\n"), [...started, refused, refused, ...started]);
});
