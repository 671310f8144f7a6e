/** Writes a message as the request that each kind of receiver expects. This module is pure. */
import type { NotificationTarget } from "../../../../api/generated/tswarm/v1/notifications.js";
import type { HttpRequest } from "../../../../http/timed-request.js";
import { bodyOf, type Message, titleOf } from "./message.js";

type Request = Pick<HttpRequest, "url" | "method" | "headers" | "body">;

/** ntfy turns more than 4,096 bytes into an attachment, Slack splits more than 4,000 characters, and Discord refuses more than 2,000. */
const MAX_BYTES = 3500;
const MAX_DISCORD_BYTES = 1990;
const DISCORD_SUPPRESS_EMBEDS = 4;
const NTFY_STYLES = {
  error: { priority: "high", tags: "rotating_light" },
  warning: { priority: "default", tags: "warning" },
  other: { priority: "default", tags: "white_check_mark" },
};
const KNOWN_URLS: Readonly<Record<string, RegExp>> = {
  ntfy: /^ntfy\.sh\//,
  slack: /^hooks\.slack\.com\/services\//,
  discord: /^(\w+\.)?discord(app)?\.com\/api\/(v\d+\/)?webhooks\/\d+\/[\w-]+$/,
  teams:
    /^[\w.-]+\.(api\.powerplatform\.com\/powerautomate\/automations\/direct|logic\.azure\.com)\/(.*\/)?workflows\//,
  heartbeat: /^hc-ping\.com\//,
};

export function kindOf({ hostname, pathname }: URL): string {
  return Object.entries(KNOWN_URLS).find(([, known]) => known.test(hostname + pathname))?.[0] ?? "webhook";
}

export function requestOf(
  { kind, clusterName }: Pick<NotificationTarget, "kind" | "clusterName">,
  url: URL,
  message: Message,
  nowMs: number,
): Request {
  const title = titleOf(message, clusterName);
  const body = (maxBytes: number) => bodyOf(message, nowMs, maxBytes - Buffer.byteLength(title));
  const text = (maxBytes: number) => withoutMentions(`${title}\n${body(maxBytes)}`);
  const { id, timeMs, entries, omitted, release } = message;
  switch (kind) {
    case "heartbeat":
      return { url, method: "GET" };
    case "ntfy": {
      const style = NTFY_STYLES[severityOf(message)];
      const headers = { "content-type": "text/plain; charset=utf-8" };
      return { url: withDefaults(url, { title, ...style }), method: "POST", headers, body: body(MAX_BYTES) };
    }
    case "slack": {
      const escaped = text(MAX_BYTES).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
      return json(url, { text: escaped, mrkdwn: false, parse: "none", unfurl_links: false, unfurl_media: false });
    }
    case "discord":
      // Only in a code block is nothing markup. Without `wait`, Discord also confirms a message that it then discards.
      return json(withDefaults(url, { wait: "true" }), {
        content: ["```", text(MAX_DISCORD_BYTES).replaceAll("`", "ˋ"), "```"].join("\n"),
        allowed_mentions: { parse: [] },
        flags: DISCORD_SUPPRESS_EMBEDS,
      });
    default: {
      const test = entries.length === 0 && !release;
      const about = { id, time: new Date(timeMs).toISOString(), cluster: clusterName, test };
      const own = { ...about, title, message: body(MAX_BYTES), problems: entries, omitted, deployment: release };
      // A workflow may post to Teams or read our keys, so it gets both. A target that 0.6.0 has stored has the kind webhook.
      const isWorkflow = kind === "teams" || kindOf(url) === "teams";
      return json(url, isWorkflow ? { ...own, ...teamsMessage(title, own.message) } : own);
    }
  }
}

function severityOf({ entries: [first], release }: Message): keyof typeof NTFY_STYLES {
  if (release) return release.state === "failed" ? "error" : release.state === "interrupted" ? "warning" : "other";
  return first?.status === "firing" ? first.severity : "other";
}

/** A workflow of Teams accepts any JSON, and posts only the Adaptive Cards in it. A TextRun is no Markdown. */
function teamsMessage(title: string, text: string): object {
  const paragraph = (line: string, style: object = {}) => ({
    type: "RichTextBlock",
    inlines: [{ type: "TextRun", text: line, ...style }],
  });
  const lines = text.split("\n").filter(Boolean);
  const body = [paragraph(title, { weight: "Bolder" }), ...lines.map((line) => paragraph(line))];
  const content = { type: "AdaptiveCard", version: "1.2", body };
  return { type: "message", attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", content }] };
}

/** Mattermost and Rocket.Chat take Slack's format, and find mentions in plain text. The sign within a word, as in an image's digest, stays. */
function withoutMentions(text: string): string {
  return text.replace(/(?<![a-z0-9])@/gi, "＠");
}

function withDefaults(url: URL, parameters: Readonly<Record<string, string>>): URL {
  const full = new URL(url);
  for (const [key, value] of Object.entries(parameters))
    if (!full.searchParams.has(key)) full.searchParams.set(key, value);
  return full;
}

function json(url: URL, value: object): Request {
  return { url, method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(value) };
}
