import { existsSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { ipToBytes } from "../../native-bindings/address-text.js";
import {
  close,
  encodeSocketAddress,
  MSG_DONTWAIT,
  recv,
  SOCK_CLOEXEC,
  SOCK_RAW,
  sendto,
  socket,
} from "../../native-bindings/libc.js";
import { NAMESPACE_FOLDER, openNamespace } from "../../netns/namespace.js";
import { networkNamespace } from "../../overlay/names.js";
import { newKeyPair, observeTunnel, reconcileTunnel, tunnelNamespace } from "../../wireguard/index.js";
import { openUdp } from "../ipsec/wire.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { isSilent, pings, run, runIn } from "../overlay/host-bed.js";
import { MeshBed, OVERLAY_MTU, PORT } from "./mesh-bed.js";

/** Constants from include/linux/socket.h and include/uapi/linux/if_ether.h. The protocol is in network byte order, as socket(2) expects. */
const AF_PACKET = 17;
const ETH_P_ALL_BE = 0x0300;

const NEEDS = { needs: ["wireguard", "vxlan", "bridge"], long: true } as const;

/** Declares a test for hosts of each family. */
function meshTest(title: string, body: (t: ExecutionContext, family: 4 | 6) => void): void {
  for (const family of [4, 6] as const) kernelTest(`${title}, over IPv${family}`, NEEDS, (t) => body(t, family));
}

meshTest(
  "sandboxes of three hosts reach each other with packets of full size, and nothing is repaired twice",
  (t, family) => {
    const mesh = new MeshBed({ hosts: 3, networks: 2, family });
    t.teardown(() => mesh.bed.remove());
    for (const index of mesh.hosts.keys()) {
      const [steps, drift] = mesh.reconcile(index);
      t.deepEqual(drift, []);
      t.true(steps > 30);
    }
    const { cluster } = mesh;
    for (const [from, sandbox] of cluster.sandboxes.entries()) {
      for (const to of cluster.sandboxes.keys()) {
        t.true(pings(sandbox, cluster.address(1, to), OVERLAY_MTU[family]), `${from} to ${to}`);
      }
    }
    for (const index of mesh.hosts.keys()) t.deepEqual(mesh.reconcile(index), [0, []]);
  },
);

meshTest("manual changes are reverted", (t, family) => {
  const mesh = new MeshBed({ hosts: 2, networks: 1, family });
  t.teardown(() => mesh.bed.remove());
  mesh.reconcileAll();
  const [sandbox] = mesh.cluster.sandboxes;
  const other = mesh.cluster.address(0, 1);
  t.true(pings(sandbox!, other));
  const [host] = mesh.hosts;
  const place = tunnelNamespace(host!.nodeId);
  const network = networkNamespace(host!.nodeId, "network0");
  const ip = (...args: readonly string[]) => run("ip", "-n", place, ...args);
  const acts: readonly (readonly [string, () => unknown])[] = [
    ["the device deleted", () => ip("link", "del", "wg0")],
    ["the device down, and its routes with it", () => ip("link", "set", "wg0", "down")],
    ["another MTU", () => ip("link", "set", "wg0", "mtu", "1000")],
    ["its address removed", () => ip("address", "flush", "dev", "wg0")],
    ["its route removed", () => ip(`-${family}`, "route", "flush", "default")],
    ...(family === 6
      ? [["IPv6 turned off", () => runIn(place, "sysctl", "-w", "net.ipv6.conf.all.disable_ipv6=1")] as const]
      : []),
    [
      "another link in its place",
      () => {
        ip("link", "del", "wg0");
        ip("link", "add", "wg0", "type", "bridge");
      },
    ],
    ["the namespace removed, and the VXLAN device with it", () => run("ip", "netns", "del", place)],
    [
      "the VXLAN device in the host's own network",
      () => {
        run("ip", "-n", network, "link", "del", "vxlan0");
        const device = ["type", "vxlan", "id", "4096", "dstport", "4789", "nolearning", "proxy"];
        runIn(host!.namespace, "ip", "link", "add", "vxlan0", "netns", network, ...device, "local", host!.address);
      },
    ],
    [
      "all peers removed",
      () => {
        const { keys: _, ...wanted } = mesh.tunnel(0);
        const nobody = { ...wanted, keys: mesh.keys[0]!, peers: [] };
        host!.run(() => reconcileTunnel({ nodeId: host!.nodeId, wanted: nobody, part: "trim" }));
      },
    ],
  ];
  for (const [what, act] of acts) {
    act();
    const [steps, drift] = mesh.reconcile(0);
    t.true(steps > 0, what);
    t.deepEqual(drift, [], what);
    t.true(pings(mesh.cluster.sandboxes[1]!, mesh.cluster.address(0, 0)), `${what}: the peer begins`);
    t.true(pings(sandbox!, other), what);
    t.deepEqual(mesh.reconcile(0), [0, []], what);
  }
});

kernelTest("a peer gets another key: the others follow when they know it", NEEDS, (t) => {
  const mesh = new MeshBed({ hosts: 2, networks: 1 });
  t.teardown(() => mesh.bed.remove());
  mesh.reconcileAll();
  const [sandbox] = mesh.cluster.sandboxes;
  const other = mesh.cluster.address(0, 1);
  t.true(pings(sandbox!, other));
  const old = mesh.keys[1]!.publicKey;
  mesh.keys[1] = newKeyPair();
  mesh.reconcile(1);
  t.true(isSilent(sandbox!, other), "the peer does not know the new key yet");
  mesh.reconcile(0);
  t.true(pings(sandbox!, other));
  const { peers } = mesh.hosts[0]!.run(() => observeTunnel(mesh.hosts[0]!.nodeId)).link!.device!;
  t.deepEqual(
    peers.map(({ publicKey }) => publicKey),
    [mesh.keys[1]!.publicKey],
  );
  t.not(old, mesh.keys[1]!.publicKey);
});

kernelTest("nothing is left of a device that is not wanted any more", NEEDS, (t) => {
  const mesh = new MeshBed({ hosts: 1, networks: 1 });
  t.teardown(() => mesh.bed.remove());
  mesh.reconcileAll();
  const [host] = mesh.hosts;
  const { nodeId } = host!;
  const file = `${NAMESPACE_FOLDER}/${tunnelNamespace(nodeId)}`;
  t.true(existsSync(file));
  t.not(runIn(host!.namespace, "ss", "-Hulna"), "");
  host!.reconcile({ ...mesh.overlay(0), networks: [], sandboxes: [] });
  host!.run(() => reconcileTunnel({ nodeId, part: "extend" }));
  t.true(existsSync(file), "only trimming removes");
  host!.run(() => reconcileTunnel({ nodeId, part: "trim" }));
  t.false(existsSync(file));
  t.is(runIn(host!.namespace, "ss", "-Hulna"), "");
});

kernelTest("a port that another program has is named, and taken once it is free", NEEDS, (t) => {
  const mesh = new MeshBed({ hosts: 1, networks: 1 });
  t.teardown(() => mesh.bed.remove());
  const [host] = mesh.hosts;
  using namespace = openNamespace(host!.namespace);
  const other = openUdp(namespace, "0.0.0.0", PORT);
  t.throws(() => mesh.reconcile(0), { message: /^set link wg0 up: .*the WireGuard UDP port is in use/ });
  close(other);
  t.deepEqual(mesh.reconcile(0)[1], []);
  t.deepEqual(mesh.reconcile(0), [0, []]);
});

const MARKER = "what nobody else may read";

meshTest("a capture between the hosts has the text of a plain network, and none of an encrypted one", (t, family) => {
  for (const isEncrypted of [false, true]) {
    const mesh = new MeshBed({ hosts: 2, networks: 1, internal: true, family });
    try {
      if (isEncrypted) mesh.reconcileAll();
      else for (const [index, host] of mesh.hosts.entries()) host.reconcile(mesh.plainOverlay(index));
      const [sandbox] = mesh.cluster.sandboxes;
      const address = mesh.cluster.address(0, 1);
      t.true(pings(sandbox!, address));
      const capture = mesh.hosts[0]!.run(() => socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, ETH_P_ALL_BE));
      using namespace = openNamespace(sandbox!);
      const sender = openUdp(namespace, mesh.cluster.address(0, 0), 0);
      sendto(sender, Buffer.from(MARKER), MARKER.length, MSG_DONTWAIT, encodeSocketAddress(ipToBytes(address), 9));
      t.true(pings(sandbox!, address));
      const frames: Buffer[] = [];
      for (let length: number | undefined = 0; length !== undefined;) {
        const frame = Buffer.alloc(2048);
        length = recv(capture, frame, MSG_DONTWAIT);
        if (length !== undefined) frames.push(frame.subarray(0, length));
      }
      for (const fd of [capture, sender]) close(fd);
      t.true(frames.length > 2);
      t.is(
        frames.some((frame) => frame.includes(MARKER)),
        !isEncrypted,
      );
    } finally {
      mesh.bed.remove();
    }
  }
});

meshTest("clear text neither leaves without the device nor enters beside it", (t, family) => {
  const mesh = new MeshBed({ hosts: 2, networks: 1, family });
  t.teardown(() => mesh.bed.remove());
  const [plain, encrypted] = mesh.cluster.sandboxes as readonly [string, string];
  const requests = (sandbox: string) => runIn(sandbox, "nstat", "-asz", "IcmpInEchos").match(/IcmpInEchos +(\d+)/)![1];
  mesh.hosts[0]!.reconcile(mesh.plainOverlay(0));
  mesh.reconcile(1);
  t.true(isSilent(plain, mesh.cluster.address(0, 1)));
  run("ip", "-n", tunnelNamespace(mesh.hosts[1]!.nodeId), "link", "del", "wg0");
  t.true(isSilent(plain, mesh.cluster.address(0, 1)));
  t.true(isSilent(encrypted, mesh.cluster.address(0, 0)));
  t.deepEqual([plain, encrypted].map(requests), ["0", "0"]);

  mesh.hosts[1]!.reconcile(mesh.plainOverlay(1));
  t.true(pings(plain, mesh.cluster.address(0, 1)));
  t.is(requests(encrypted), "1");
});
