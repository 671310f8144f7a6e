import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { namespacePrefix } from "../../netns/names.js";
import { listNamespaces, NAMESPACE_FOLDER } from "../../netns/namespace.js";
import { InvalidWantedError } from "../../overlay/errors.js";
import { gatewayPortName, networkNamespace, sandboxNamespace } from "../../overlay/names.js";
import { removeAll } from "../../overlay/remove-all.js";
import type { NodeWanted } from "../../overlay/wanted.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { GATEWAY_BRIDGE, HostBed, pings, run, type TestHost } from "./host-bed.js";
import { sampleCluster } from "./sample-cluster.js";

function linksOf(namespace: string): readonly string[] {
  return run("ip", "-n", namespace, "-br", "link")
    .trim()
    .split("\n")
    .map((line) => line.split(/[\s@]/)[0]!);
}

function namespacesOf({ nodeId }: TestHost): readonly string[] {
  return listNamespaces(namespacePrefix(nodeId));
}

kernelTest("a VNI that a stale namespace of this node holds is taken over", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 1 });
  const [host] = bed.hosts;
  const [wanted] = sampleCluster(bed.hosts, { networks: 1 }).wanted;
  const stale = networkNamespace(host!.nodeId, "stale");
  run("ip", "netns", "add", stale);
  const device = ["type", "vxlan", "id", "4096", "dstport", "4789"];
  run("ip", "-n", host!.namespace, "link", "add", "old", "netns", stale, ...device);
  // The "extend" part normally leaves unwanted objects alone, but this device conflicts with a wanted one.
  t.deepEqual(host!.reconcile(wanted!, { part: "extend" }).failures, []);
  t.deepEqual(linksOf(stale), ["lo"]);
  t.deepEqual(host!.drift(wanted!), [`extra namespace ${stale}`]);
  t.deepEqual(host!.reconcile(wanted!).drift, []);
  t.false(existsSync(`${NAMESPACE_FOLDER}/${stale}`));
});

kernelTest(
  "a VNI that dockerd has left in its namespace of the same network is taken over",
  { needs: ["vxlan", "bridge"] },
  (t) => {
    const bed = HostBed.of(t, { hosts: 1 });
    const [host] = bed.hosts;
    const [wanted] = sampleCluster(bed.hosts, { networks: 1 }).wanted;
    const folder = mkdtempSync(join(tmpdir(), "tswarm-docker-netns-"));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const [other, same] = ["1-other", `1-${wanted!.networks[0]!.id}`.slice(0, 12)].map((name) => {
      const path = join(folder, name);
      writeFileSync(path, "");
      run("unshare", `--net=${path}`, "true");
      t.teardown(() => void run("umount", path));
      return path;
    });
    const device = ["type", "vxlan", "id", "4096", "dstport", "4789"];
    run("ip", "-n", host!.namespace, "link", "add", "vxlan0", "netns", same!, ...device);
    run("ip", "-n", host!.namespace, "link", "add", "vxlan0", "netns", other!, ...device.with(3, "4097"));
    t.deepEqual(host!.reconcile(wanted!).drift, []);
    t.deepEqual(
      [other, same].map((path) => run("nsenter", `--net=${path}`, "ip", "link").includes("vxlan0")),
      [true, false],
    );
  },
);

kernelTest("another program's device keeps its VNI, and the error names both", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 1 });
  const [host] = bed.hosts;
  const [wanted] = sampleCluster(bed.hosts, { networks: 1 }).wanted;
  run("ip", "-n", host!.namespace, "link", "add", "flannel", "type", "vxlan", "id", "4096", "dstport", "4789");
  const { failures, drift } = host!.reconcile(wanted!);
  const [first, ...rest] = failures;
  t.is(first?.code, "EEXIST");
  t.regex(
    first!.text,
    /^add VXLAN device vxlan0 .* VNI 4096 on UDP port 4789 is in use by flannel in the host's namespace/,
  );
  t.true(rest.length > 0);
  for (const { text } of rest) t.regex(text, /skipped, because there is no link vxlan0/);
  t.true(drift.some(({ kind, key, state }) => kind === "link" && key === "vxlan0" && state === "missing"));
  t.true(linksOf(host!.namespace).includes("flannel"));
  // Everything that does not depend on the device has been set up.
  t.true(pings(sandboxNamespace(host!.nodeId, "task0"), "172.31.0.1"));
  run("ip", "-n", host!.namespace, "link", "del", "flannel");
  t.deepEqual(host!.reconcile(wanted!).drift, []);
});

kernelTest("a foreign link with the gateway bridge's name is not touched", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 1 });
  const [host] = bed.hosts;
  const [wanted] = sampleCluster(bed.hosts, { networks: 1 }).wanted;
  run("ip", "-n", host!.namespace, "link", "add", GATEWAY_BRIDGE, "type", "veth", "peer", "name", "x");
  const { failures } = host!.reconcile(wanted!);
  t.regex(
    failures[0]!.text,
    /add bridge tsw_gw in the host's namespace: .*EEXIST.* \(a link of another type has this name\)/,
  );
  t.true(linksOf(host!.namespace).includes("x"));
});

kernelTest(
  "this node's orphaned and half-created namespaces and links are removed, and those of other nodes are kept",
  { needs: ["vxlan", "bridge"] },
  (t) => {
    const bed = HostBed.of(t, { hosts: 2 });
    const [host, other] = bed.hosts;
    const { wanted } = sampleCluster(bed.hosts, { networks: 1 });
    other!.reconcile(wanted[1]!);
    const neighbours = namespacesOf(other!);
    const orphan = sandboxNamespace(host!.nodeId, "orphan");
    const halfMade = networkNamespace(host!.nodeId, "half-made");
    const halfMadeWanted = networkNamespace(host!.nodeId, "network0");
    run("ip", "netns", "add", orphan);
    writeFileSync(`${NAMESPACE_FOLDER}/${halfMade}`, "");
    writeFileSync(`${NAMESPACE_FOLDER}/${halfMadeWanted}`, "");
    t.teardown(() => {
      rmSync(`${NAMESPACE_FOLDER}/${halfMade}`, { force: true });
    });
    const vethEnd = gatewayPortName(host!.nodeId, orphan);
    run("ip", "-n", host!.namespace, "link", "add", vethEnd, "type", "veth", "peer", "name", "kept");
    const foreignVethEnd = gatewayPortName("othernode", orphan);
    run("ip", "-n", host!.namespace, "link", "add", foreignVethEnd, "type", "veth", "peer", "name", "kept2");
    t.deepEqual(host!.reconcile(wanted[0]!).drift, []);
    t.deepEqual([...namespacesOf(host!)].sort(), [halfMadeWanted, sandboxNamespace(host!.nodeId, "task0")].sort());
    t.false(linksOf(host!.namespace).includes(vethEnd));
    t.true(linksOf(host!.namespace).includes(foreignVethEnd));
    t.deepEqual(namespacesOf(other!), neighbours);
  },
);

kernelTest("removeAll leaves nothing of the node and all of others", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 2 });
  const [host, other] = bed.hosts;
  const { wanted } = sampleCluster(bed.hosts, { networks: 2 });
  const before = linksOf(host!.namespace);
  for (const [index, one] of bed.hosts.entries()) one.reconcile(wanted[index]!);
  const { failures, done } = host!.run(() => removeAll(host!.nodeId, GATEWAY_BRIDGE));
  t.deepEqual(failures, []);
  t.true(done > 0);
  t.deepEqual(namespacesOf(host!), []);
  t.deepEqual(linksOf(host!.namespace), before);
  t.deepEqual(other!.drift(wanted[1]!), []);
  t.is(host!.run(() => removeAll(host!.nodeId, GATEWAY_BRIDGE)).done, 0);
});

kernelTest("an invalid wanted state is refused, and nothing is written", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 1 });
  const [host] = bed.hosts;
  const [wanted] = sampleCluster(bed.hosts, { networks: 1 }).wanted;
  const [network] = wanted!.networks;
  const twice: NodeWanted = { ...wanted!, networks: [network!, { ...network!, id: "again" }] };
  t.throws(() => host!.reconcile(twice), {
    instanceOf: InvalidWantedError,
    message: /VNI 4096 is already used by network/,
  });
  t.deepEqual(namespacesOf(host!), []);
});

kernelTest("a setting that the kernel lacks is reported, and the rest is done", { needs: ["vxlan", "bridge"] }, (t) => {
  const bed = HostBed.of(t, { hosts: 1 });
  const [host] = bed.hosts;
  const cluster = sampleCluster(bed.hosts, { networks: 1 });
  const [sandbox] = cluster.wanted[0]!.sandboxes;
  const sysctls = { ...sandbox!.sysctls, "net/ipv4/no_such_setting": "1" };
  const { failures, drift } = host!.reconcile({ ...cluster.wanted[0]!, sandboxes: [{ ...sandbox!, sysctls }] });
  t.deepEqual(
    failures.map(({ code, text }) => [code, text.split(":")[0]]),
    [["ENOENT", `set net/ipv4/no_such_setting to 1 in ${cluster.sandboxes[0]}`]],
  );
  t.deepEqual(
    drift.map(({ key, state }) => [key, state]),
    [["net/ipv4/no_such_setting", "different"]],
  );
  t.true(pings(cluster.sandboxes[0]!, "172.31.0.1"));
});
