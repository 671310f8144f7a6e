/** Checks the requests for each kind of receiver. None is made. */
import test from "ava";
import { kindOf, requestOf } from "../../../src/manager/features/monitoring/notifications/formats.js";
import type { Entry } from "../../../src/manager/features/monitoring/notifications/message.js";

const ENTRY: Entry = {
  status: "firing",
  ids: ["a"],
  severity: "error",
  since: "2026-01-01T00:00:00.000Z",
  subject: { kind: "node", id: "n", name: "h1" },
  summary: "the node is down",
  cause: "it is off",
  command: "docker pull a@sha256:1",
};

function request(kind: string, entries: readonly Entry[], nowMs = 0, query = "") {
  const url = new URL(`http://127.0.0.1/topic${query}`);
  return requestOf({ kind, clusterName: "prod" }, url, { id: "m", timeMs: 0, entries, omitted: 0 }, nowMs);
}

test("the kind follows from the URL only where that is certain", (t) => {
  for (const [url, kind] of Object.entries({
    "ntfy.sh/topic": "ntfy",
    "ntfy.sh.example/topic": "webhook",
    "hooks.slack.com/services/T/B/x": "slack",
    "hooks.slack.com/triggers/T/1/x": "webhook",
    "discord.com/api/webhooks/1/a-b?thread_id=2": "discord",
    "discord.com/api/webhooks/1/a/slack": "webhook",
    "prod-1.westeurope.logic.azure.com:443/workflows/1/triggers/manual/paths/invoke": "teams",
    "a.1.environment.api.powerplatform.com/powerautomate/automations/direct/workflows/1/triggers": "teams",
    "a.logic.azure.com.example/workflows/1": "webhook",
    "hc-ping.com/1": "heartbeat",
  }))
    t.is(kindOf(new URL(`https://${url}`)), kind, url);
});

test("ntfy gets the cause and the command below a title, and the URL's own parameters win", (t) => {
  const { url, body } = request("ntfy", [ENTRY]);
  t.like(Object.fromEntries(url.searchParams), { title: "[prod] Error: node h1: the node is down", priority: "high" });
  t.is(body, "Cause: it is off\nNext step: docker pull a@sha256:1");
  t.is(request("ntfy", [ENTRY], 0, "?priority=5").url.searchParams.get("priority"), "5");
  t.regex(request("ntfy", [ENTRY], 600_000).body!, /delayed\. It is from 1970-01-01/);
});

test("advice in a cause stands on its own line, with its command at the end", (t) => {
  const cause = 'the disk is full; no task can start; to free space, run "tsctl image prune"';
  t.deepEqual(request("ntfy", [{ ...ENTRY, cause }]).body!.split("\n"), [
    "Cause: the disk is full.",
    "No task can start.",
    "To free space: tsctl image prune",
    "Next step: docker pull a@sha256:1",
  ]);
  t.is(JSON.parse(request("webhook", [{ ...ENTRY, cause }]).body!).problems[0].cause, cause);
});

test("names are no markup and mention nobody", (t) => {
  const entries = [{ ...ENTRY, subject: { ...ENTRY.subject, name: "<!channel> <@1> @everyone ``` &" } }];
  const [slack, discord] = ["slack", "discord"].map((kind) => JSON.parse(request(kind, entries).body!));
  t.regex(slack.text, /&lt;!channel&gt; &lt;＠1&gt; ＠everyone ``` &amp;.*a@sha256:1$/s);
  t.false(slack.mrkdwn);
  t.regex(discord.content, /^```\n[^`]+\n```$/);
  t.deepEqual(discord.allowed_mentions, { parse: [] });
});

test("many long problems stay within each receiver's limit, and are counted", (t) => {
  for (const cause of ["x".repeat(100), "x".repeat(900), "語".repeat(900)]) {
    const body = (kind: string) => request(kind, Array(30).fill({ ...ENTRY, cause }), 600_000).body!;
    t.true(Buffer.byteLength(body("ntfy")) < 4096);
    t.true(JSON.parse(body("slack")).text.length <= 4000);
    t.true(JSON.parse(body("discord")).content.length <= 2000);
    t.regex(body("discord"), /\(and 29 more\).*\d+ problems not shown here/);
    t.is(JSON.parse(body("webhook")).problems.length, 30);
  }
});

test("Teams gets an Adaptive Card, also at a target that 0.6.0 has stored as a webhook", (t) => {
  const lines = ["[prod] Error: node h1: the node is down", "Cause: it is off", "Next step: docker pull a@sha256:1"];
  const body = lines.map((text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] }));
  const attachments = [
    { contentType: "application/vnd.microsoft.card.adaptive", content: { type: "AdaptiveCard", body } },
  ];
  const message = { id: "m", timeMs: 0, entries: [ENTRY], omitted: 0 };
  const url = new URL("https://a.logic.azure.com/workflows/1");
  for (const sent of [request("teams", [ENTRY]), requestOf({ kind: "webhook", clusterName: "prod" }, url, message, 0)])
    t.like(JSON.parse(sent.body!), { type: "message", attachments, title: lines[0] });
  t.is(JSON.parse(request("webhook", [ENTRY]).body!).attachments, undefined);
});
