import { decodeComment } from "../../../native-bindings/nftables/comment.js";
import { NftSocket } from "../../../native-bindings/nftables/socket.js";
import { createNamespace, inNamespace, removeNamespace } from "../../../netns/namespace.js";
import { NftablesFilter } from "../../../netns/packet-filter/nftables-filter.js";
import { updateRules } from "../../../netns/packet-filter/nftables-update.js";
import type { PacketRules } from "../../../netns/packet-filter/rules.js";
import { seededRandom } from "../../chance.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { packetFilterCompliance } from "./compliance.js";

packetFilterCompliance("nftables");

const mark = (key: string, value: number): PacketRules[number] => ({
  key,
  hook: "prerouting",
  match: {},
  action: { kind: "mark", value },
});

kernelTest(
  "chains stay at their hooks while their rules change, and two tables keep apart",
  { needs: ["nftables"] },
  (t) => {
    const namespace = createNamespace(`tsw-pfn${process.pid}`);
    try {
      inNamespace(namespace, () => {
        using socket = NftSocket.open();
        const ours = new NftablesFilter();
        const other = new NftablesFilter({ table: "tswarm-lb" });
        const handles = () => socket.chains("ip").map(({ table, name, handle }) => `${table} ${name} ${handle}`);
        ours.apply([mark("a", 1)]);
        other.apply([mark("a", 2)]);
        const before = handles();
        t.is(before.length, 2);
        ours.apply([mark("b", 1), mark("c", 2)]);
        t.deepEqual(handles(), before);
        const generation = socket.generation();
        ours.apply([mark("b", 1), mark("c", 2)]);
        t.is(socket.generation(), generation, "nothing is written when nothing differs");
        ours.clear();
        t.deepEqual(
          socket.tables().map(({ table }) => table),
          ["tswarm-lb"],
        );
        t.is(other.observe([mark("a", 2)])[0]?.state, "present");
      });
    } finally {
      namespace.close();
      removeNamespace(namespace.name);
    }
  },
);

kernelTest("a change writes only the rules that differ, at their places", { needs: ["nftables"] }, (t) => {
  const random = seededRandom();
  const share = (key: string): PacketRules[number] => ({
    key,
    hook: random() < 0.5 ? "prerouting" : "output",
    match: {
      protocol: "tcp",
      destinationPorts: random() < 0.5 ? [80, 443] : [1, ...Array.from({ length: 70 }, (_, at) => 100 + at)],
    },
    action: { kind: "dnat-slots", slots: [undefined, `10.0.0.${1 + Math.floor(random() * 200)}`] },
  });
  const last = (["prerouting", "output"] as const).map((hook) => ({ ...share(`last/${hook}`), hook }));
  const namespace = createNamespace(`tsw-pfu${process.pid}`);
  try {
    inNamespace(namespace, () => {
      using socket = NftSocket.open();
      const filter = new NftablesFilter();
      const handlesOf = (rules: PacketRules) =>
        socket
          .rules({ family: "ip", table: "tswarm" })
          .flatMap(({ userdata, handle }) => (rules.some(({ key }) => key === decodeComment(userdata)) ? handle : []));
      let before: PacketRules = last;
      filter.apply(before);
      for (let round = 0; round < 40; round++) {
        const some = ["a", "b", "c", "d"].flatMap((key) =>
          random() < 0.5 ? before.filter((rule) => rule.key === key) : random() < 0.7 ? share(key) : [],
        );
        const wanted = [...some, ...last];
        const kept = wanted.filter((rule) => before.includes(rule));
        const handles = handlesOf(kept);
        if (round % 2 === 0) filter.apply(wanted);
        else t.is(updateRules(socket, "tswarm", before, wanted), kept.length < Math.max(before.length, wanted.length));
        t.deepEqual(
          filter.observe(wanted).filter(({ state }) => state !== "present"),
          [],
        );
        t.deepEqual(handlesOf(kept), handles);
        before = wanted;
      }
      filter.clear();
      t.false(updateRules(socket, "tswarm", before, [share("e"), ...before]), "the chain does not fit");
      t.deepEqual(socket.tables(), []);
    });
  } finally {
    namespace.close();
    removeNamespace(namespace.name);
  }
});
