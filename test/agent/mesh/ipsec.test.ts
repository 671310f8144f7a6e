/** Tests the path of packets through networks that IPsec encrypts: published ports, virtual addresses, and what the node reports about them. */
import { until } from "../../../scripts/fabric/poll.js";
import type { ObservedItem } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { ask } from "./ask.js";
import { type MeshHost, withMeshHosts } from "./mesh-hosts.js";
import { allAnswerNatively, makeNative } from "./native-web.js";
import { allAnswer, startWeb } from "./web-mesh.js";

const KEYS = [1, 2, 3].map((lamportTime) => ({ lamportTime, key: Buffer.alloc(16, lamportTime) }));
const IPSEC_KINDS: ReadonlySet<string> = new Set(["association", "policy", "guard"]);
/** The longest datagram that is not fragmented, on the hosts' Ethernet. */
const LONGEST_BYTES = 1416 - 28;
/** The time limit for repairing flushed kernel state. */
const REPAIR_MS = 10_000;

kernelTest(
  "published ports and virtual addresses work through IPsec, also after a flush, and nothing is left at the end",
  { needs: ["esp", "xfrm-interface", "nftables", "vxlan"], long: true },
  async (t) => {
    await withMeshHosts(t, "e", 2, async (hosts) => {
      const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
      for (const host of [first, second]) await host.change({ kind: "network-keys", distributed: KEYS });
      await startWeb(hosts, "ipsec");
      const items = await allAnswer(t, hosts);
      const shown = items.filter(({ kind }) => IPSEC_KINDS.has(kind)).map(({ kind }: ObservedItem) => kind);
      // There is one outbound guard and an inbound one for each of the two networks; one inbound association per key, and one outbound.
      // One policy encrypts, and one drops forwarded datagrams.
      t.deepEqual(shown.sort(), [...Array(4).fill("association"), ...Array(3).fill("guard"), "policy", "policy"]);

      for (const bytes of [LONGEST_BYTES, LONGEST_BYTES + 1]) {
        const answers = await ask(first.sandbox("probe"), "udp", "10.0.1.12", 80, 1, { bytes });
        t.deepEqual(answers, ["web.2 10.0.1.20"], `${bytes} bytes`);
      }

      const xfrm = (...args: readonly string[]) => hosts.run(first.host.namespace, ["ip", "xfrm", ...args]);
      for (const kind of ["state", "policy"]) xfrm(kind, "flush");
      await until("associations and policies are back", () => xfrm("state") !== "" && xfrm("policy") !== "", {
        limitMs: REPAIR_MS,
      });
      t.deepEqual(await ask(first.sandbox("probe"), "udp", "10.0.1.12", 80, 1), ["web.2 10.0.1.20"]);

      await makeNative(hosts);
      await allAnswerNatively(t, hosts);

      await first.teardown();
      t.is(xfrm("state") + xfrm("policy"), "");
      t.notRegex(hosts.run(first.host.namespace, ["ip", "link"]), /tswarm-(ipsec|esp)/);
    });
  },
);
