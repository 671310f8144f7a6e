/** A published port moves between two services that both stay. */
import { oneLine } from "../../../src/model/text/message-parts.js";
import { type File, pulled } from "./files.js";
import { crashing, NEVER } from "./programs.js";
import { type Shop, scenario } from "./shop.js";

function publishing(owner: string): File {
  const service = (name: string) => ({ ...pulled("v1"), ...(name === owner && { ports: ["8080:80"] }) });
  return { services: { api: service("api"), web: service("web") } };
}

function owners({ site }: Shop): readonly (string | undefined)[] {
  const services = site.store.view((read) => read.all("service"));
  return services.filter(({ endpoint }) => endpoint?.ports.length).map(({ spec }) => spec!.annotations!.name);
}

for (const [from, to] of [
  ["api", "web"],
  ["web", "api"],
] as const) {
  for (const command of ["up", "deploy"] as const) {
    scenario(`${command} moves a port from ${from} to ${to}, and a rollback moves it back`, async (t, shop) => {
      t.like(await shop[command](publishing(from)), { status: 0 });
      const moved = await shop[command](publishing(to));
      t.deepEqual([moved.status, owners(shop)], [0, [`shop_${to}`]], moved.output);
      const returned = await shop.tsctl("stack", "rollback", "--yes", "--allow-opening", "shop");
      t.deepEqual([returned.status, owners(shop)], [0, [`shop_${from}`]], returned.output);
    });
  }
}

scenario("the undo of a failed release gives a moved port back", async (t, shop) => {
  shop.define("v2", crashing(100, NEVER));
  await shop.given(publishing("api"));
  const failed = await shop.up({ services: { ...publishing("web").services, worker: pulled("v2") } });
  t.deepEqual([failed.status, owners(shop)], [1, ["shop_api"]], failed.output);
  t.regex(failed.output, /All services run release 1/);
});

scenario("an undo that must leave the new image alone leaves its port too, and says why", async (t, shop) => {
  shop.define("v2", crashing(100, NEVER));
  await shop.given(publishing("api"));
  const { services } = publishing("web");
  const failed = await shop.up({ services: { ...services, web: { ...services.web, ...pulled("v2") } } });
  t.deepEqual([failed.status, owners(shop)], [1, ["shop_web"]], failed.output);
  t.regex(oneLine(failed.output), /may have migrated data .*service shop_web keeps a port that shop_api would need/i);
  t.like(await shop.tsctl("stack", "rollback", "--yes", "--allow-opening", "shop"), { status: 0 });
  t.deepEqual(owners(shop), ["shop_api"]);
});
