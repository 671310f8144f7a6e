/** The step of the demo in which the web service is updated under load. */
import { reasons, sharesOf, shareTable, versionOf } from "./answers.js";
import { RequestStream } from "./request-stream.js";
import { CLIENTS, type Shop, showList, tsctl } from "./shop.js";

const REQUEST_PAUSE_MS = 20;
const ANSWERS_AFTER = 60;

export async function updateUnderLoad(shop: Shop): Promise<void> {
  const { cluster, stage, workload } = shop;
  stage.title(
    workload.noun === "container" ? "The image is updated under load" : "The service gets a new version under load",
  );
  const streams = cluster.hosts.map(
    ({ address }, at) => new RequestStream(cluster, CLIENTS[at]!, `http://${address}:8080/`, REQUEST_PAUSE_MS),
  );
  try {
    await cluster.until("the streams run", () => streams.every(({ results }) => results.length >= ANSWERS_AFTER));
    await tsctl(shop, ["service", "update", ...workload.second, "web"]);
    const before = streams.map(({ results }) => results.length);
    await cluster.until("requests go on", () =>
      streams.every(({ results }, at) => results.length >= before[at]! + ANSWERS_AFTER),
    );
    stage.say(
      shareTable(
        "requests to",
        streams.map(({ results }, at) => [cluster.hosts[at]!.name, sharesOf(results, versionOf)]),
      ),
    );
    const count = streams.reduce((sum, { results }) => sum + results.length, 0);
    const failed = streams.flatMap((stream) => stream.failed);
    stage.check(`none of ${count} requests failed${reasons(failed)}`, failed.length === 0);
    stage.check(
      "the new version alone answers now",
      streams.every(({ results }) => versionOf(results.at(-1)!) === "version 2"),
    );
    await showList(shop, ["service", "ps", "web"]);
  } finally {
    await Promise.all(streams.map((stream) => stream.stop()));
  }
}
