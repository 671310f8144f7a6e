// Sends requests one after the other and prints one JSON line each: start and end in ms since 1970, answer or error.
// usage: requests.mjs URL COUNT|stream [PAUSE_MS [HOST_HEADER]]
import { get } from "node:http";
import { LoadAwareDeadline } from "../../build/scripts/fabric/poll.js";

const [url, count, pauseMs = "0", host] = process.argv.slice(2);
const limit = count === "stream" ? Number.POSITIVE_INFINITY : Number(count);
const REQUEST_TIMEOUT_MS = 5000;
/** The program gives up after this many failures, which are enough for the summary. */
const MAX_FAILURES = 5;

/** They make a request larger than one packet, as cookies do. */
const headers = { padding: "x".repeat(2000), ...(host && { host }) };

function request() {
  const started = Date.now();
  return new Promise((done) => {
    const deadline = new LoadAwareDeadline(REQUEST_TIMEOUT_MS);
    const watch = setInterval(() => {
      if (deadline.isOver) call.destroy(new Error("no answer"));
    }, 100);
    const finish = (result) => {
      clearInterval(watch);
      done({ started, ended: Date.now(), ...result });
    };
    const call = get(url, { agent: false, headers }, (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text += chunk;
      });
      response.on("end", () => finish({ answer: text.trim() }));
      response.on("error", (error) => finish({ error: error.message }));
    });
    call.on("error", (error) => finish({ error: error.message }));
  });
}

// The reader of the output has exited.
process.stdout.on("error", () => process.exit(0));

let stopped = false;
process.on("SIGTERM", () => {
  stopped = true;
});
let failures = 0;
for (let index = 0; index < limit && !stopped; index++) {
  const result = await request();
  console.log(JSON.stringify(result));
  if (result.error !== undefined && ++failures === MAX_FAILURES && count !== "stream") break;
  if (Number(pauseMs) > 0) await new Promise((wake) => setTimeout(wake, Number(pauseMs)));
}
