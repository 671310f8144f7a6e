/** Tests what setup does on public addresses when no encryption works, and what doctor says afterwards. */

import { BUILD } from "../../src/host/installation.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { joinHost, withPublicHosts } from "./public-hosts.js";

kernelTest(
  "setup stops when no encryption works, and goes on unencrypted only when it is told to",
  { needs: ["vxlan", "nftables", "native-speed"] },
  (t) =>
    withPublicHosts(t, "pu", async (cluster, settle) => {
      // Most kernels that run this lack both kinds. The others are stopped by this rule.
      const rules = "ip protocol esp drop; udp dport 4788 drop";
      const chain = `chain in { type filter hook prerouting priority -500; ${rules}; }`;
      cluster.run("host2", ["nft", `table ip provider { ${chain}; }`]);
      await joinHost(cluster, "host2");
      const ingress = () => cluster.control(["network", "inspect", "ingress"]);
      const setting = () => /Default encryption: +(\w+)/.exec(cluster.control(["cluster", "inspect"]))?.[1];

      const message = /no encryption works between them; IPsec .*host.*; WireGuard .*host.* --no-encryption /;
      await t.throwsAsync(settle({ trialMs: 0 }), { message });
      t.is(setting(), "pending");
      t.regex(ingress(), /Encrypt\w+: +.*(IPsec|WireGuard)/i);
      t.regex(oneLine(cluster.outcome(["network", "create", "back"]).stderr), /repeat your "tsctl setup" command/);

      // A run that was killed while it replaced the ingress network has left none.
      cluster.control(["network", "rm", "ingress"]);
      t.is(await settle({ giveUp: true }), undefined);
      t.is(setting(), "none");
      const tsctl = [process.execPath, `${BUILD}/src/cli/main.js`, "-s", cluster.socket];
      const onHost = (...args: readonly string[]) =>
        cluster.run("host1", ["sh", "-c", '"$@" 2>&1 || true', "sh", ...tsctl, ...args]);
      await cluster.until("the ingress network works", () => /all \d+ probes succeeded/.test(onHost("net", "check")));
      const report = onHost("doctor");
      t.regex(report, /WARN {2}encryption: new networks are not encrypted/);
      t.regex(report, /WARN {2}encryption: the ingress network/);

      const before = ingress();
      t.is(await settle(), undefined);
      const { stderr } = cluster.outcome(["update", "--network-encryption", "wireguard"]);
      t.regex(stderr, /existing networks stay unencrypted.*: ingress/);
      await t.throwsAsync(settle({ giveUp: true }), { message: /setup cannot turn encryption off/ });
      t.is(ingress(), before);
      cluster.control(["network", "create", "back"]);
      t.regex(cluster.control(["network", "inspect", "back"]), /Encrypt\w+: +.*WireGuard/i);
    }),
);
