/** Tests what becomes of the relay's TCP clients when their port changes. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { PortProxy } from "../../src/agent/ipv6-clients/port-proxy.js";
import { kernelTest } from "../kernel/kernel-test.js";

for (const isPublished of [false, true]) {
  const title = isPublished ? "moves to one address ends" : "is removed keeps";
  kernelTest.serial(`a port that ${title} its connections`, { needs: ["ipv6"] }, async (t) => {
    t.timeout(60_000);
    const task = createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(0, "127.0.0.1");
    await once(task, "listening");
    const { port } = task.address() as AddressInfo;
    const proxy = new PortProxy();
    t.teardown(() => {
      proxy.close();
      task.close();
    });
    t.deepEqual(await proxy.update({ tcp: [port], udp: [] }), []);
    const client = connect(port, "::1").on("error", () => {});
    const ended = new Promise((resolve) => client.on("close", resolve));
    const echo = async (text: string): Promise<string> => {
      client.write(text);
      return String((await once(client, "data"))[0]);
    };
    t.is(await echo("before"), "before");

    await proxy.update({ tcp: [], udp: [], bound: isPublished ? [{ protocol: "tcp", address: "::1", port }] : [] });
    if (!isPublished) {
      await t.throwsAsync(once(connect(port, "::1"), "connect"), { code: "ECONNREFUSED" });
      t.is(await echo("after"), "after");
      proxy.close();
    }
    await ended;
  });
}
