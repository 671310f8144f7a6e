/** Tests the README's first steps on a plain Debian with its own kernel. */
import test from "ava";
import { MachineNetwork, type Release } from "../../scripts/machine/machine.js";
import { PROJECT } from "../sources.js";
import { builtPackage } from "./package.js";

const RELEASES: Readonly<Record<Release, string>> = { bookworm: "12", trixie: "13" };
const WARNINGS = "journalctl --quiet --boot --priority=warning --unit=tswarmd --unit=tswarm-manager";
/** In an emulated machine the agent's first start takes over a minute, which is longer than the dispatcher and the agent wait for each other. */
const SLOW_START =
  /^.*(is down: heartbeat failure|the manager did not answer in time; tswarmd tries again in \d+ ms)\n/gm;

for (const [release, version] of Object.entries(RELEASES) as [Release, string][]) {
  test.serial(
    `Debian ${version}: apt install, tsctl init, tsctl service create, and another host is answered`,
    async (t) => {
      t.timeout(1_200_000);
      const network = new MachineNetwork(PROJECT, `tsw-${release}`);
      t.teardown(() => network.remove());
      const machine = network.add(release);
      await machine.boot();
      t.true((await machine.run("cat /etc/debian_version")).startsWith(version));

      await machine.install(builtPackage());
      t.regex(await machine.run("tsctl init"), /tsctl join --token/);
      const duringInit = await machine.run(WARNINGS);
      t.is(duringInit.replaceAll(SLOW_START, ""), "");
      await machine.run(
        "tsctl service create --name web --publish 8080:80 --user nobody --dir /usr/share/doc -- python3 -m http.server 80",
      );
      t.regex(await network.page(machine, 8080), /Directory listing/);

      t.is(await machine.run("systemctl --failed --no-legend"), "");
      t.is(await machine.run(WARNINGS), duringInit);
      t.regex(await machine.run("tsctl doctor"), /this host can be a node/);
    },
  );
}
