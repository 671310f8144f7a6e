/** The archive and the RPM under a real systemd: installed, used, upgraded while a task runs, removed. */
import { basename } from "node:path";
import test from "ava";
import { buildPackage, type PackageFormat } from "../../scripts/package/build-package.js";
import { BED_ADDRESS, SystemdBed } from "../packaging/systemd-bed.js";
import { temporaryDirectory } from "../temporary-directory.js";

const SERVER = 'require("http").createServer((q, r) => r.end(String(process.pid))).listen(80)';

interface Way {
  readonly install: (name: string) => string;
  readonly upgrade: (name: string) => string;
  readonly remove: string;
}

// rpm's database is in the test bed's overlay, and does not know what Debian's packages provide.
const WAYS: Readonly<Partial<Record<PackageFormat, Way>>> = {
  tar: {
    install: (name) => `cd /root && tar -xf /bed/${name} && tswarm-*/install.sh`,
    upgrade: () => "/root/tswarm-*/install.sh",
    remove: "/root/tswarm-*/install.sh --remove; rm -r /root/tswarm-*",
  },
  rpm: {
    install: (name) => `rpm --install --nodeps --force-debian /bed/${name}`,
    upgrade: (name) => `rpm --upgrade --force --nodeps --force-debian /bed/${name}`,
    remove: "rpm --erase tswarm",
  },
};

for (const [format, way] of Object.entries(WAYS) as [PackageFormat, Way][]) {
  test.serial(`${format}: installed, used, upgraded while a task runs, removed`, async (t) => {
    t.timeout(900_000);
    const work = temporaryDirectory(t);
    const bed = await SystemdBed.boot(t);
    const name = basename(buildPackage({ work, output: bed.shared, revision: "1", compression: "none", format }));

    await bed.run(way.install(name));
    await bed.until("systemctl is-active tswarmd.service");
    await bed.run(`tsctl init --advertise-addr ${BED_ADDRESS}`);
    await bed.run(`tsctl service create --name web --publish 8080:80 -- node -e '${SERVER}'`);
    const ask = `curl --silent --fail --max-time 5 http://${BED_ADDRESS}:8080`;
    const process = await bed.until(ask);
    await bed.run(way.upgrade(name));
    await bed.until("systemctl is-active tswarmd.service && tsctl node ls | grep -q Ready");
    t.is(await bed.until(ask), process, "the same process as before the upgrade");

    await bed.run(way.remove);
    t.is(await bed.run("systemctl list-units --all --plain --no-legend 'tswarm*'"), "");
    t.is(await bed.run("ip -o link show tswarm0 2>/dev/null || :"), "");
    const own = "-path '*tsw*' -not -path '/var/lib/swarmd*' -not -path '/var/lib/rpm*' -type f";
    t.is(await bed.run(`cd /written && find . ${own} -not -path './var/*' -printf '%P\\n'`), "", "no file is left");
  });
}
