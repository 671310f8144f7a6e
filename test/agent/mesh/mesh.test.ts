/**
 * Tests the path of packets through two hosts on the real kernel: published ports, virtual addresses, and responses that return to the client
 * directly.
 */
import { listenTcp, openNamespace, portOf } from "../../../netns/index.js";
import { until } from "../../../scripts/fabric/poll.js";
import { EndpointState, ItemState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { probe } from "../../kernel/probes.js";
import { update } from "../network/rows.js";
import { ask } from "./ask.js";
import { askWithLateSegment } from "./late-segment.js";
import { type MeshHost, withMeshHosts } from "./mesh-hosts.js";
import { rows, SOURCE, startWeb, WEB } from "./web-mesh.js";

kernelTest(
  "packets are routed by mesh, by virtual address and from the host itself, through draining and an empty service",
  { needs: ["load-balancer", "packet-filter", "vxlan"], everyKernel: true },
  async (t) => {
    await withMeshHosts(t, "m", 2, async (hosts) => {
      await startWeb(hosts);
      const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
      const client = hosts.client;
      for (const host of [first, second]) {
        for (const protocol of ["tcp", "udp"]) {
          const answers = await ask(client.namespace, protocol, host.host.address, 8080, 10);
          t.deepEqual(
            [...new Set(answers)].sort(),
            [`web.1 ${client.address}`, `web.2 ${client.address}`],
            `${protocol} by ${host.host.name}: all replicas answer, and see the client's own address`,
          );
        }
        for (const address of ["127.0.0.1", host.host.address]) {
          const answers = await ask(host.host.namespace, "tcp", address, 8080, 4);
          t.true(
            answers.every((answer) => /^web\.[12] /.test(answer)),
            `${host.host.name} itself by ${address}: ${answers}`,
          );
        }
      }
      using ingress = openNamespace(second.sandbox("ingress"));
      const listener = await listenTcp(ingress, { address: "10.0.0.3", port: 0 }, (socket) => {
        socket.resume().end(`${socket.remoteAddress}`);
      });
      const fromIngress = await ask(first.sandbox("ingress"), "tcp", "10.0.0.3", portOf(listener), 1);
      listener.close();
      t.deepEqual(fromIngress, ["10.0.0.2"], "ingress sandboxes reach each other, as moves of volumes need");
      const fromProbe = await ask(first.sandbox("probe"), "tcp", "10.0.1.2", 80, 10);
      t.deepEqual(
        [...new Set(fromProbe)].sort(),
        ["web.1 10.0.1.20", "web.2 10.0.1.20"],
        "by virtual address, seen as itself",
      );
      const fromWeb = await ask(first.sandbox("web1"), "tcp", "10.0.1.2", 80, 10);
      t.deepEqual(
        [...new Set(fromWeb)].sort(),
        ["web.1 10.0.1.11", "web.2 10.0.1.11"],
        "a client that is itself a backend",
      );
      t.is(
        (await ask(first.sandbox("probe"), "tcp", "10.0.1.3", 80, 1)).join(),
        "error ECONNREFUSED",
        "a service without tasks",
      );
      t.is(
        (await ask(first.sandbox("probe"), "tcp", "10.0.1.12", 80, 1)).join(),
        "web.2 10.0.1.20",
        "a task by its own address",
      );
      t.is(
        (await ask(client.namespace, "tcp", first.host.address, 80, 1)).join(),
        "error ECONNREFUSED",
        "the target port is not open on the host",
      );

      if (probe("nftables") === undefined) {
        for (const { host } of hosts.hosts) {
          const tunnels = hosts.run(host.namespace, ["conntrack", "-L", "-p", "udp", "--dport", "4789"]);
          t.is(tunnels, "", "the tunnels' own datagrams are no connections of the host");
        }
      }

      // The LAN's addresses overlap the ingress network's subnet.
      hosts.run(client.namespace, ["ip", "address", "add", "10.0.0.77/24", "dev", "eth0"]);
      for (const [index, host] of [first, second].entries()) {
        const address = `10.0.0.10${index}`;
        hosts.run(host.host.namespace, ["ip", "address", "add", `${address}/24`, "dev", "eth0"]);
        const asked = [
          ["tcp", 8080],
          ["udp", 8080],
          ["tcp", 8081],
        ] as const;
        for (const [protocol, port] of asked) {
          const answers = await ask(client.namespace, protocol, address, port, 4);
          t.deepEqual(
            [...new Set(answers)].sort(),
            port === 8080 ? ["web.1 10.0.0.77", "web.2 10.0.0.77"] : [`web.${index + 1} 10.0.0.77`],
            `${protocol} ${port} by ${host.host.name} from an address of ingress's own subnet`,
          );
        }
      }

      if (probe("nftables") === undefined) {
        // A client of that LAN has the address of the first host's ingress sandbox.
        hosts.run(client.namespace, ["ip", "address", "add", "10.0.0.2/32", "dev", "eth0"]);
        hosts.run(client.namespace, ["ip", "route", "add", "10.0.0.100", "dev", "eth0", "src", "10.0.0.2"]);
        await ask(client.namespace, "udp", "10.0.0.100", 8080, 1, { patienceMs: 300 });
        const flowsIn = (namespace: string): string =>
          hosts.run(namespace, ["conntrack", "-L", "-p", "udp", "--orig-src", "10.0.0.2", "--dport", "8080"]);
        await until("the host has forwarded the datagram", () => flowsIn(first.host.namespace) !== "");
        t.is(flowsIn(first.sandbox("ingress")), "", "nobody else sends as the ingress sandbox");
      }

      // The path MTU between the hosts is smaller than their link MTU, and one host has discovered it.
      hosts.run(first.host.namespace, ["ip", "route", "add", second.host.address, "dev", "eth0", "mtu", "1300"]);
      const active = [EndpointState.ENDPOINT_ACTIVE, EndpointState.ENDPOINT_ACTIVE];
      const known = rows(hosts, active, 2);
      const narrow = { ...known, endpoints: known.endpoints.map((row) => ({ ...row, pathMtu: 1300 })) };
      await Promise.all(hosts.hosts.map((host) => host.change({ kind: "rows", update: narrow })));
      const large = await ask(first.sandbox("probe"), "udp", "10.0.1.2", 80, 6, { firstPort: 32_000, bytes: 1400 });
      // IPVS rejects the first datagram, from which the sender learns the path MTU.
      const refused = probe("nftables") === undefined ? [] : ["error EMSGSIZE"];
      t.deepEqual(
        [...new Set(large)].sort(),
        [...refused, "web.1 10.0.1.20", "web.2 10.0.1.20"],
        "datagrams that are longer reach both tasks",
      );

      // IPVS is excluded because it cannot end a single connection of a destination.
      const canMove = first.facts.loadBalancer === "nftables";
      const talk = (host: MeshHost) => ask(client.namespace, "udp", host.host.address, 8080, 8, { firstPort: 31_000 });
      const before = await talk(first);
      t.true(before.includes(`web.1 ${client.address}`) && before.includes(`web.2 ${client.address}`), `${before}`);

      const drained = rows(hosts, [EndpointState.ENDPOINT_DRAINING, EndpointState.ENDPOINT_ACTIVE], 3);
      await Promise.all(hosts.hosts.map((host) => host.change({ kind: "rows", update: drained })));
      for (const host of [first, second]) {
        const answers = await ask(client.namespace, "tcp", host.host.address, 8080, 6);
        t.deepEqual([...new Set(answers)], [`web.2 ${client.address}`], "a draining task gets nothing new");
      }
      if (canMove) {
        t.deepEqual(
          [...new Set(await talk(first))],
          [`web.2 ${client.address}`],
          "nor the next datagram of one that goes on",
        );
      }
      t.is(
        hosts.run(client.namespace, askWithLateSegment(first.host.address, 8080)),
        `web.2 ${client.address}`,
        "a segment outside of the window ends no connection",
      );
      const forgotten = update({ revision: 4, removedEndpointIds: [`${first.nodeId}/ingress`] });
      await second.change({ kind: "rows", update: forgotten });
      const early = ask(client.namespace, "tcp", first.host.address, 8080, 1);
      const halfOpen = () => hosts.run(second.sandbox("web2"), ["ss", "-Htn", "state", "syn-recv"]) !== "";
      await until("the task has answered the SYN", halfOpen);
      await second.change({ kind: "rows", update: { ...drained, revision: 5 } });
      t.deepEqual(
        await early,
        [`web.2 ${client.address}`],
        "a request from a node that the task's node learns of late",
      );
      // iptables cannot track connections separately for each neighbour.
      if (probe("nftables") === undefined) {
        const samePort = [process.execPath, `${SOURCE}/same-port.mjs`, "8080", first.host.address, second.host.address];
        t.deepEqual(
          hosts.run(client.namespace, samePort).split("\n"),
          Array.from({ length: 20 }, () => `web.2 ${client.address}`),
          "one port of a client towards both hosts at once, and a single task behind them",
        );
      }
      for (const host of hosts.hosts) {
        const { items } = await host.observe();
        t.deepEqual(
          items.filter((item) => item.state !== ItemState.ITEM_PRESENT),
          [],
          host.host.name,
        );
      }

      const gone = update({
        revision: 6,
        removedEndpointIds: WEB.flatMap((task) => task.attachments.map((one) => `${task.id}/${one.networkId}`)),
      });
      await Promise.all(hosts.hosts.map((host) => host.change({ kind: "rows", update: gone })));
      t.is(
        (await ask(client.namespace, "tcp", first.host.address, 8080, 1)).join(),
        "error ECONNREFUSED",
        "no task is left",
      );
      t.is(
        (await ask(client.namespace, "udp", second.host.address, 8080, 1)).join(),
        "error ECONNREFUSED",
        "no task is left, UDP",
      );
      const unpublished = update({ revision: 7, removedServices: [{ serviceId: "web", networkId: "ingress" }] });
      await Promise.all(hosts.hosts.map((host) => host.change({ kind: "rows", update: unpublished })));
      t.is(
        (await ask(client.namespace, "tcp", first.host.address, 8080, 1)).join(),
        "error ECONNREFUSED",
        "the port is not published",
      );
    });
  },
);
