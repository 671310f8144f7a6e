// Sends requests, each on a new connection, until SIGTERM. Prints a JSON line with the counts five times a second, and one for each failure.
// usage: request-load.mjs PER_SECOND URL…    Every second, one more request to each URL asks for /cgi-bin/slow, which takes five seconds.
import { get } from "node:http";

const [perSecond, ...urls] = process.argv.slice(2);
const TICK_MS = 50;
/** The limit on quick requests in flight, so that a busy machine gets fewer instead of a backlog. */
const MAX_QUICK = 8;
/** No slow request is sent while one has lasted longer than this. In a backlog they would outlast the drain timeout. */
const OVERDUE_MS = 6500;
/** Far above five seconds, for a busy machine. A connection whose task is gone gets no answer at all. */
const TIMEOUT_MS = 60_000;

const counts = { quick: 0, slow: 0 };
let quickInFlight = 0;
/** The slow requests in flight, each with the time at which it was sent. */
const slowInFlight = new Set();
let owed = 0;
let turn = 0;

async function request(kind, url) {
  const startedAt = new Date();
  const error = await new Promise((done) => {
    get(url, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text += chunk;
      });
      response.on("end", () => done(/^v\d+\n$/.test(text) ? undefined : `answer ${JSON.stringify(text)}`));
      response.on("error", ({ message }) => done(message));
    }).on("error", ({ message }) => done(message));
  });
  counts[kind]++;
  if (error === undefined) return;
  const failure = `${startedAt.toISOString()} ${url}, after ${Date.now() - startedAt} ms: ${error}`;
  console.log(JSON.stringify({ failure }));
}

function sendQuick() {
  for (; owed >= 1 && quickInFlight < MAX_QUICK; owed--) {
    quickInFlight++;
    void request("quick", urls[turn++ % urls.length]).then(() => {
      quickInFlight--;
      sendQuick();
    });
  }
}

function sendSlow() {
  if ([...slowInFlight].some(({ sentAt }) => performance.now() - sentAt > OVERDUE_MS)) return;
  for (const url of urls) {
    const sent = { sentAt: performance.now() };
    slowInFlight.add(sent);
    void request("slow", `${url}cgi-bin/slow`).then(() => slowInFlight.delete(sent));
  }
}

const report = () => console.log(JSON.stringify({ counts }));
const timers = [
  setInterval(() => {
    owed = Math.min(owed + (perSecond * TICK_MS) / 1000, perSecond);
    sendQuick();
  }, TICK_MS),
  setInterval(sendSlow, 1000),
  setInterval(report, 200),
];
process.once("SIGTERM", () => {
  owed = 0;
  for (const timer of timers) clearInterval(timer);
});
process.once("beforeExit", report);
// The reader of the output has exited.
process.stdout.on("error", () => process.exit(0));
