/** Replaces the data plane of the previous release by this one and back, on one host after the other, with open connections. */
import test from "ava";
import { ItemState } from "../../../src/api/generated/tswarm/v1/link.js";
import { releasedBuild } from "../../cluster/released-build.js";
import { withMeshHosts } from "./mesh-hosts.js";
import { type Client, connect, SpreadService } from "./spread-service.js";

test("an upgrade and the way back break no open connection", async (t) => {
  t.timeout(900_000);
  const released = releasedBuild();
  await withMeshHosts(t, "rm", 2, async (mesh) => {
    const service = new SpreadService(mesh);
    for (const host of mesh.hosts) await host.restart(released);
    await service.start(t);
    const open = new Map<Client, string>();
    const openMore = async (): Promise<void> => {
      for (const { host } of mesh.hosts) {
        const ways = [
          [mesh.client.namespace, "tcp"],
          [mesh.client.namespace, "udp"],
          [host.namespace, "tcp"],
        ] as const;
        for (const [namespace, protocol] of ways) {
          const tasks: string[] = [];
          while (tasks.length < 3) {
            const client = await connect(t, namespace, host.address, { protocol });
            open.set(client, await client.ask());
            tasks.push(open.get(client)![0]!);
          }
          t.is(tasks.sort().join(""), "abc", `${protocol} from ${namespace} to ${host.name}`);
        }
      }
    };
    await openMore();
    for (const build of [undefined, released]) {
      for (const host of mesh.hosts) {
        await host.restart(build);
        await service.restore(host);
        const step = `${host.host.name} runs ${build ? "the previous release" : "this build"}`;
        for (const [client, answer] of open) t.is(await client.ask(), answer, step);
        const { items, paths } = await host.observe();
        t.deepEqual(
          items.filter(({ state }) => state !== ItemState.ITEM_PRESENT),
          [],
          step,
        );
        t.true(paths.join().includes("→ direct →"), step);
        await openMore();
      }
    }
  });
});
