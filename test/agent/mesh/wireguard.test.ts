/** Tests the path of packets through networks that WireGuard encrypts: published ports, virtual addresses, and what the node reports about them. */
import { existsSync } from "node:fs";
import { tunnelNamespace } from "../../../wireguard/index.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { type MeshHost, withMeshHosts } from "./mesh-hosts.js";
import { allAnswerNatively, makeNative } from "./native-web.js";
import { allAnswer, startWeb } from "./web-mesh.js";

kernelTest(
  "published ports and virtual addresses work through WireGuard, and nothing is left at the end",
  { needs: ["wireguard", "nftables", "vxlan"], long: true },
  async (t) => {
    await withMeshHosts(t, "g", 2, async (hosts) => {
      await startWeb(hosts, "wireguard");
      const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
      const items = await allAnswer(t, hosts);
      const shown = items.filter(({ kind }) => kind === "wireguard");
      t.true(shown.some(({ key }) => key === `peer ${second.facts.wireguardKey}`));

      await makeNative(hosts);
      await allAnswerNatively(t, hosts);

      const place = `/run/netns/${tunnelNamespace(first.nodeId)}`;
      t.true(existsSync(place));
      await first.teardown();
      t.false(existsSync(place));
      t.is(hosts.run(first.host.namespace, ["ss", "-Hulna"]), "");
    });
  },
);
