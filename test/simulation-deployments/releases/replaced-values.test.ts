/** What the undo of a failed release means for the refusal to bring back a replaced value. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type File, routed } from "./files.js";
import { answering, GOOD } from "./programs.js";
import { scenario } from "./shop.js";

const FILE: File = { services: { web: routed({ image: "app:1", environment: { VERSION: "$VERSION" } }) } };

scenario("the values of a release that was undone have replaced none, and may be tried again", async (t, shop) => {
  shop.write(".env", "VERSION=v1");
  await shop.given(FILE);
  const other = join(shop.site.directory, "other");
  mkdirSync(other);
  writeFileSync(join(other, ".env"), "VERSION=v2");
  const upInOther = () => shop.up(FILE, "--project-directory", other, "--project-name", "shop");
  shop.define("v2", answering(500));
  t.like(await upInOther(), { status: 1, runs: { web: "v1" } });
  t.like(await shop.up(FILE), { status: 0, started: "" });
  shop.define("v2", GOOD);
  t.like(await upInOther(), { status: 0, runs: { web: "v2" } });
  const stale = await shop.up(FILE);
  t.like(stale, { status: 1, runs: { web: "v2" } });
  t.regex(stale.output, /an outdated value of variable VERSION/);
});
