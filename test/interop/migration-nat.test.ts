/** A swarm whose hosts are behind 1:1 NAT keeps its overlay while it moves over, and when a host returns. */
import test from "ava";
import { natSite } from "../../scripts/fabric/nat-site.js";
import { MovingHosts } from "./moving-hosts.js";
import { withHosts } from "./with-hosts.js";

test.serial("hosts behind 1:1 NAT move, unless a network needs IPsec", (t) =>
  withHosts(t, "mn", { hosts: ["m", "w"] }, async (cluster, swarm) => {
    for (const host of cluster.hosts) t.teardown(natSite(host));
    const hosts = new MovingHosts(cluster, swarm);
    await swarm.form(["m"], ["w"]);
    await hosts.prepare();
    await hosts.createService("m", "reader", "--constraint", "node.hostname==w", "--mount", "type=tmpfs,target=/data");
    const untilRead = () =>
      cluster.until("the reader reaches the other host's task", async () => {
        const answer = await hosts.exec("w", "reader", "timeout 3 wget -qO- http://db/starts").catch(() => "");
        return answer.startsWith("started");
      });
    await untilRead();

    await swarm.docker("m", ["network", "create", "--driver", "overlay", "--opt", "encrypted", "safe"]);
    const refused = await hosts.migrate("m", ["check"]);
    t.is(refused.status, 1);
    t.regex(
      refused.output.replace(/\s+/g, " "),
      /is behind NAT at [\d.]+, and .* IPsec do not work through NAT[\s\S]*[Cc]reate safe again/,
    );
    await swarm.docker("m", ["network", "rm", "safe"]);

    for (const [host, command] of [
      ["w", "host"],
      ["m", "host"],
      ["m", "back"],
    ] as const) {
      const { status, output } = await hosts.migrate(host, [command, "--yes", "--token-file", hosts.tokenFile]);
      if (status !== 0) throw new Error(output);
      await untilRead();
    }
  }),
);
