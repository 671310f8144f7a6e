/** Asks for problems, usage and notifications while a cluster of the release 87e7ad40 is upgraded. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { releasedBuild } from "../cluster/released-build.js";
import { withCluster } from "../cluster/with-cluster.js";

test("hosts of an earlier release count as unchecked, and notifications need new managers", async (t) => {
  t.timeout(900_000);
  await withCluster(t, "mu", { hosts: ["host1", "host2"], build: releasedBuild("87e7ad40") }, async (cluster) => {
    const tsctl = (line: string) => {
      const { status, stdout, stderr } = cluster.outcome(line.split(" "));
      return `${status}: ${stdout} ${stderr}`.replace(/\s+/g, " ");
    };
    const upgrade = async (host: string) => {
      await cluster.install(host);
      await cluster.until(`${host} has figures`, () => new RegExp(`${host} [\\d.]+%`).test(tsctl("top")));
    };
    const file = join(cluster.directory, "url");
    writeFileSync(file, "http://127.0.0.1:9/");
    cluster.control(["secret", "create", "url", file]);
    const add = "notify add phone --url-secret url --no-test";
    const silence = "silence add --node host2 --for 1h --reason upgrade";

    t.regex(tsctl("why"), /^0: Nothing is known to be wrong .* host1, host2: the node runs an older tswarm/);
    t.regex(tsctl("top"), /^1: .* missing from host1, host2: the node runs an older tswarm/);
    t.regex(tsctl(add), /^1: .* Upgrade all managers first/);
    t.regex(tsctl(`${add} --errors-only`), /^1: .*--errors-only is not possible .* Upgrade all managers first/);
    t.regex(tsctl(silence), /^1: .* Upgrade all managers first/);

    await upgrade("host1");
    t.regex(tsctl("why"), /^0: .* hosts:? host2: the node runs an older tswarm/);
    t.regex(tsctl("top"), /^0: .* missing from host2: the node runs an older tswarm/);
    t.regex(tsctl(add), /^0: phone/);
    t.regex(tsctl(silence), /^0: .* node host2 is silenced until/);
    t.regex(tsctl("node promote host2"), /^1: .*notification/);

    await upgrade("host2");
    t.notRegex(tsctl("why"), /earlier release|older tswarm/);
    t.regex(tsctl("node promote host2"), /^0: /);
  });
});
