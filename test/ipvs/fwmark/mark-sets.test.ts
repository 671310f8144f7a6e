/** The sets that mark packets, without IPVS: so those of nf_tables are tested on kernels that lack it too. */
import { execFileSync } from "node:child_process";
import { type SetChange, setChanges, setsRebuilt } from "../../../ipvs/fwmark/mark-sets.js";
import { NFTABLES_SETS } from "../../../ipvs/fwmark/nftables-sets.js";
import { KernelSockets } from "../../../ipvs/kernel-sockets.js";
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { serviceChanges } from "../../../ipvs/service-changes.js";
import { writeRoutes } from "../../../ipvs/virtual-routes.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { outcome, UdpCaller } from "../compliance/clients.js";
import { FAMILY_FIXTURES } from "../compliance/family-fixture.js";
import { TestNetwork } from "../compliance/test-network.js";

const nft = (input: string) => execFileSync("/usr/sbin/nft", ["-f", "-"], { input, encoding: "utf8" });

/** Notes the marks of the packets that arrive. */
const WITNESS = `table inet witness {
  set seen { type inet_proto . inet_service . mark; flags dynamic; }
  chain in { type filter hook input priority -1; th dport { 80, 8080 } add @seen { meta l4proto . th dport . meta mark }; }
}`;

for (const cast of Object.values(FAMILY_FIXTURES)) {
  const { service, WEB, VIP, CLIENT, STRANGER, prefixLength, family, title } = cast;

  kernelTest(
    `${title}maps of nf_tables mark packets, and are read back`,
    { needs: ["nftables", "nftables-ipv6", "bridge"] },
    async (t) => {
      await using network = new TestNetwork();
      const box = network.host("box", `${CLIENT}/${prefixLength}`);
      const stranger = network.host("stranger", `${STRANGER}/${prefixLength}`);
      await box.serveTcp(80);
      using kernel = new KernelSockets();
      box.inside(() => writeRoutes(kernel.route, [{ address: VIP, source: CLIENT }]));
      const write = (changes: readonly SetChange[]) => {
        for (const change of changes) box.inside(() => NFTABLES_SETS.write(kernel, change));
      };
      const repairs = (wanted: readonly VirtualService[] | undefined) =>
        box.inside(() =>
          setsRebuilt({ ip: NFTABLES_SETS.read(kernel, "ip"), ip6: NFTABLES_SETS.read(kernel, "ip6") }, wanted),
        );

      const before = [service(WEB, { mark: 299 })];
      const wanted = [service(WEB, { published: cast.PUBLISHED })];
      write(repairs(before));
      write(setChanges(serviceChanges(before, wanted), before, wanted));
      t.deepEqual(repairs(wanted), []);
      t.regex(
        box.inside(() => nft(`list map ${family} tswarm-mangle virtual-marks`)),
        new RegExp(`${VIP} : 0x0000012c`),
      );

      box.inside(() => nft(WITNESS));
      t.is(await outcome(box, VIP, 80), "ECONNREFUSED", "nothing has balanced it");
      const udp = await UdpCaller.open(box, VIP, 80);
      t.is(await udp.outcome(), "ECONNREFUSED");
      udp.close();
      await box.serveTcp(8080);
      t.is(await outcome(stranger, CLIENT, 8080), "box");
      t.is(await outcome(stranger, CLIENT, 80), "box");
      const seen = box.inside(() => nft("list set inet witness seen")).match(/\w+ \. \d+ \. 0x\w+/g);
      t.deepEqual(seen?.sort(), [
        "tcp . 80 . 0x00000000",
        "tcp . 80 . 0x0000012c",
        // Only the first segment needs its mark.
        "tcp . 8080 . 0x00000000",
        "tcp . 8080 . 0x0000012c",
        "udp . 80 . 0x05f5e22c",
      ]);

      box.inside(() => nft(`flush chain ${family} tswarm-mangle call`));
      t.deepEqual(
        repairs(wanted).map(({ action }) => action),
        ["rebuild"],
      );
      write(repairs(wanted));
      t.deepEqual(repairs(wanted), []);
      write(repairs(undefined));
      t.notRegex(
        box.inside(() => nft("list ruleset")),
        /tswarm/,
      );
    },
  );
}
