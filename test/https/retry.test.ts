/** A server that closes reused connections loses requests, `why` names the label that repeats them, and the label ends the problem. Needs root. */
import test from "ava";
import { useHttpsBed } from "./use-bed.js";

const SHOP = "shop.example.test";
const ADVICE = "tsctl service update --label-add tswarm.http.retry=true shop";
const bed = useHttpsBed(test, "hy", { hosts: ["host1"] });

test.serial("why names retry for a route that loses requests", async (t) => {
  const { cluster } = bed();
  const get = (...paths: readonly string[]) =>
    bed().curl(...bed().via("host1"), ...paths.map((path) => `http://${SHOP}${path}`));
  const why = async () => (await cluster.outcomeMeanwhile(["why", "shop"])).stdout.replace(/\s+/g, " ");
  await bed().enable();
  await bed().createService("shop", { host: SHOP, certificate: "none" });
  await cluster.until(
    "why names the label",
    async () => {
      await get("/", "/close");
      return (await why()).includes(ADVICE);
    },
    90_000,
  );
  t.regex(
    await why(),
    /requests to this service failed without an answer in the last hour.* whose task closed a reused connection/,
  );

  await bed().tsctl(...ADVICE.split(" ").slice(1));
  await cluster.until("the problem has ended", async () => !(await why()).includes(ADVICE));
  t.regex(await get("/"), /"service":"shop"/);
});
