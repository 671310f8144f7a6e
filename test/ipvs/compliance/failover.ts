/** Tests where connections go when a backend stops or cannot be reached. */
import { readFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { applyWithAborts } from "../../../ipvs/aborts.js";
import { AF, type Family } from "../../../ipvs/family.js";
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { ConntrackSocket } from "../../../native-bindings/conntrack/index.js";
import { endTcpConnections } from "../../../native-bindings/socket-diagnostics.js";
import { until } from "../../../scripts/fabric/poll.js";
import { Conversation, codeOf, outcome, UdpCaller } from "./clients.js";
import type { Declare, DriverUnderTest } from "./driver.js";
import type { FamilyFixture } from "./family-fixture.js";
import type { TestHost } from "./test-network.js";
import { openTrafficBed } from "./traffic.js";

export function failoverTests(declare: Declare, driver: DriverUnderTest, cast: FamilyFixture): void {
  const { service, WEB, VIP, family } = cast;
  const draining = service({ [WEB[0]]: 0, [WEB[1]]: 1 });
  const unreachable: VirtualService = {
    ...draining,
    destinations: draining.destinations.map((one) => ({ ...one, isUnreachable: one.weight === 0 })),
  };

  declare(
    "an unreachable backend loses a connection with its next SYN, and established ones when removed",
    async (t) => {
      await using shop = await openTrafficBed(driver, cast);
      const { client } = shop;
      shop.apply(service([WEB[1]]));
      t.is(await outcome(client, VIP, 80), "web-2");
      shop.apply(service([WEB[0]]));
      const kept = await Conversation.open(client, VIP, 80);
      const lost = await Conversation.open(client, VIP, 80);

      const reconnect = client.cutOff(WEB[0]);
      const pending = outcome(client, VIP, 80);
      await untilSynIsTracked(client, family);
      shop.apply(draining);
      shop.apply(unreachable);
      const repeated = client.inside(repeatedSyns);
      t.is(await pending, "web-2");
      t.true(client.inside(repeatedSyns) - repeated <= 1, "no SYN is lost after the change");

      reconnect();
      t.is(await kept.say("back"), "web-1: back");
      kept.close();
      shop.apply(service([WEB[1]]));
      t.true(["ECONNRESET", "EPIPE", "END"].includes(codeOf(await t.throwsAsync(lost.say("gone")))));
    },
  );

  declare(
    "a backend that aborts its clients loses them at once, and keeps those that call its own address",
    async (t) => {
      await using shop = await openTrafficBed(driver, cast);
      const { client, balancer, webs } = shop;
      let before: readonly VirtualService[] = [];
      const apply = (addresses: readonly string[]) => {
        const plain = service(addresses);
        const wanted = [{ ...plain, destinations: plain.destinations.map((one) => ({ ...one, abortsClients: true })) }];
        client.inside(() => applyWithAborts(balancer, before, wanted));
        before = wanted;
      };
      const canAbort = await canEndSockets(client, WEB[2]);
      for (const rest of [[WEB[1]], []]) {
        apply([WEB[0]]);
        const pooled = await Conversation.open(client, VIP, 80);
        const member = await Conversation.open(client, WEB[0], 80);
        apply([WEB[0], ...rest]);
        t.is(await pooled.say("one"), "web-1: one");
        apply(rest);
        if (canAbort) {
          await t.throwsAsync(pooled.listen(), { code: "ECONNABORTED" });
          await until("the backend has only the member's connection", async () => {
            await setImmediate();
            return webs[0]!.inside(establishedSockets) === 1;
          });
        } else t.true(["ECONNRESET", "EPIPE", "END"].includes(codeOf(await t.throwsAsync(pooled.say("two")))));
        t.is(await outcome(client, VIP, 80), rest.length > 0 ? "web-2" : "ECONNREFUSED");
        t.is(await member.say("still"), "web-1: still");
        member.close();
      }
    },
  );

  declare("a UDP socket keeps its backend until that drains or is unreachable, and then moves at once", async (t) => {
    await using shop = await openTrafficBed(driver, cast);
    for (const after of [draining, unreachable]) {
      shop.apply(service([WEB[0]]));
      const udp = await UdpCaller.open(shop.client, VIP, 80);
      const conversation = await Conversation.open(shop.client, VIP, 80);
      t.is(await udp.outcome(), "web-1");
      shop.apply(service(WEB));
      t.deepEqual([await udp.outcome(), await udp.outcome()], ["web-1", "web-1"]);
      shop.apply(after);
      t.is(await udp.outcome(), "web-2");
      t.is(await conversation.say("still"), "web-1: still");
      shop.apply(service({ [WEB[1]]: 0 }));
      t.is(await udp.outcome(), "web-2", "there is no other backend");
      shop.apply(service({ [WEB[1]]: 0, [WEB[2]]: 1 }));
      t.is(await udp.outcome(), "web-3");
      udp.close();
      conversation.close();
    }
  });

  declare(
    "a spare backend gets no new connections with any algorithm, and keeps its flows until it drains",
    async (t) => {
      await using shop = await openTrafficBed(driver, cast);
      const destinations = draining.destinations.map((one) => ({ ...one, isSpare: one.weight === 0 }));
      for (const algorithm of shop.balancer.algorithms ?? []) {
        shop.apply({ ...service([WEB[0]]), algorithm });
        const udp = await UdpCaller.open(shop.client, VIP, 80);
        const conversation = await Conversation.open(shop.client, VIP, 80);
        t.is(await udp.outcome(), "web-1");
        shop.apply({ ...draining, destinations, algorithm });
        const later = await UdpCaller.open(shop.client, VIP, 80);
        const fresh = [await later.outcome(), await outcome(shop.client, VIP, 80), await outcome(shop.client, VIP, 80)];
        t.deepEqual(fresh, ["web-2", "web-2", "web-2"], algorithm);
        t.deepEqual([await udp.outcome(), await conversation.say("still")], ["web-1", "web-1: still"], algorithm);
        shop.apply({ ...draining, algorithm });
        t.is(await udp.outcome(), "web-2", algorithm);
        for (const one of [udp, later, conversation]) one.close();
      }
    },
  );
}

/** TCP_CONNTRACK_SYN_SENT of include/uapi/linux/netfilter/nf_conntrack_tcp.h. */
const TCP_SYN_SENT = 1;

export function untilSynIsTracked(balancer: TestHost, family: Family): Promise<void> {
  return until("the SYN is tracked", async () => {
    await setImmediate();
    using connections = balancer.inside(() => ConntrackSocket.open());
    return connections.entries({ family: AF[family] }).some(({ tcpState }) => tcpState === TCP_SYN_SENT);
  });
}

/** Whether the kernel has CONFIG_INET_DIAG_DESTROY. */
async function canEndSockets(client: TestHost, server: string): Promise<boolean> {
  const conversation = await Conversation.open(client, server, 80);
  try {
    client.inside(() => endTcpConnections(new Set([server])));
    return true;
  } catch (error) {
    if (!["EPROTONOSUPPORT", "ENOENT", "ENOTSUP"].includes(codeOf(error))) throw error;
    return false;
  } finally {
    conversation.close();
  }
}

function establishedSockets(): number {
  const [names = "", values = ""] = readFileSync("/proc/thread-self/net/snmp", "utf8").match(/^Tcp:.*/gm) ?? [];
  return Number(values.split(" ")[names.split(" ").indexOf("CurrEstab")]);
}

/** Counts the SYNs that the thread's namespace has sent again. */
export function repeatedSyns(): number {
  const [names = "", values = ""] = readFileSync("/proc/thread-self/net/netstat", "utf8").split("\n");
  return Number(values.split(" ")[names.split(" ").indexOf("TCPSynRetrans")]);
}
