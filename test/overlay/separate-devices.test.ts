/** Tests a network that has one VXLAN device to send and another one to receive. Here, neither leads to the other host. */

import { namespaceName } from "../../netns/names.js";
import { createNamespace, inNamespace, openNamespace } from "../../netns/namespace.js";
import { droppedReceived } from "../../overlay/cleartext-drop.js";
import { networkNamespace, VXLAN_SENDER } from "../../overlay/names.js";
import type { NodeWanted } from "../../overlay/wanted.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { HostBed, isSilent, run, type TestHost } from "./host-bed.js";
import { sampleCluster } from "./sample-cluster.js";

const LOWER = "lower0";
const LOWER_INDEX = 1_000_000;

function separate(wanted: NodeWanted, { nodeId }: TestHost): NodeWanted {
  const underlay = namespaceName(nodeId, "test", "underlay");
  return {
    ...wanted,
    networks: wanted.networks.map((one) => ({ ...one, underlay, sender: { lowerIndex: LOWER_INDEX } })),
  };
}

kernelTest(
  "the sending device uses only its lower link, drops and counts what it receives, and is repaired after tampering",
  { needs: ["vxlan", "bridge", "nftables"] },
  (t) => {
    const bed = HostBed.of(t, { hosts: 2 });
    const [host, other] = bed.hosts as readonly [TestHost, TestHost];
    const cluster = sampleCluster(bed.hosts, { networks: 1 });
    const wanted = separate(cluster.wanted[0]!, host);
    createNamespace(wanted.networks[0]!.underlay!).close();
    const ip = (...args: readonly string[]) => run("ip", "-n", host.namespace, ...args);
    ip("link", "add", LOWER, "index", String(LOWER_INDEX), "mtu", "65535", "type", "bridge");
    ip("link", "set", LOWER, "up");
    t.deepEqual(host.reconcile(wanted).drift, []);
    t.is(host.reconcile(wanted).done, 0);
    other.reconcile(cluster.wanted[1]!);

    const place = networkNamespace(host.nodeId, "network0");
    const dropped = () => {
      using namespace = openNamespace(place);
      return inNamespace(namespace, () => droppedReceived(VXLAN_SENDER));
    };
    const [here, there] = cluster.sandboxes as readonly [string, string];
    t.true(isSilent(there, cluster.address(0, 0)));
    t.true(dropped()! > 0n);
    const sentToLower = () => JSON.parse(ip("-s", "-j", "link", "show", LOWER))[0].stats64.tx.packets as number;
    const before = sentToLower();
    t.true(isSilent(here, cluster.address(0, 1)));
    t.true(sentToLower() > before);

    const inside = (...args: readonly string[]) => run("ip", "netns", "exec", place, ...args);
    const acts: readonly (readonly [string, () => unknown])[] = [
      ["the rule flushed", () => inside("/usr/sbin/nft", "flush", "ruleset")],
      ["the device that sends deleted", () => inside("ip", "link", "delete", VXLAN_SENDER)],
      [
        "the link below deleted and made again",
        () => {
          ip("link", "delete", LOWER);
          ip("link", "add", LOWER, "index", String(LOWER_INDEX), "mtu", "65535", "up", "type", "bridge");
        },
      ],
      [
        "the bridge replaced",
        () => {
          inside("ip", "link", "delete", "br0");
          inside("ip", "link", "add", "br0", "type", "bridge");
        },
      ],
      [
        "the port unlocked",
        () => inside("bridge", "link", "set", "dev", VXLAN_SENDER, "isolated", "off", "learning", "on"),
      ],
    ];
    inside("/usr/sbin/nft", "flush", "ruleset");
    t.true(isSilent(there, cluster.address(0, 0)), "the port is locked, too");
    for (const [what, act] of acts) {
      act();
      const { done, drift } = host.reconcile(wanted);
      t.true(done > 0, what);
      t.deepEqual(drift, [], what);
      t.is(host.reconcile(wanted).done, 0, what);
    }
  },
);
