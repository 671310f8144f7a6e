// Sends requests, each on a new connection, until SIGTERM. Prints a JSON line with the counts five times a second, and one for each failure.
// usage: request-load.mjs PER_SECOND URL…    Every second, one more request to each URL asks for /cgi-bin/slow, which takes five seconds.
import { get } from "node:http";

const [perSecond, ...urls] = process.argv.slice(2);
const TICK_MS = 50;
/** The limit on quick requests in flight, so that a busy machine gets fewer instead of a backlog. */
const MAX_QUICK = 8;
/** Far above five seconds, for a busy machine. A connection whose task is gone gets no answer at all. */
const TIMEOUT_MS = 60_000;

const counts = { quick: 0, slow: 0 };
let quickInFlight = 0;
let owed = 0;
let turn = 0;

async function request(kind, url) {
  const startedAt = new Date().toISOString();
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
  if (error !== undefined) console.log(JSON.stringify({ failure: `${startedAt} ${url}: ${error}` }));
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

const report = () => console.log(JSON.stringify({ counts }));
const timers = [
  setInterval(() => {
    owed = Math.min(owed + (perSecond * TICK_MS) / 1000, perSecond);
    sendQuick();
  }, TICK_MS),
  setInterval(() => {
    for (const url of urls) void request("slow", `${url}cgi-bin/slow`);
  }, 1000),
  setInterval(report, 200),
];
process.once("SIGTERM", () => {
  owed = 0;
  for (const timer of timers) clearInterval(timer);
});
process.once("beforeExit", report);
// The reader of the output has exited.
process.stdout.on("error", () => process.exit(0));
