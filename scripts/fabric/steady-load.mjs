// Sends HTTP requests at a fixed rate to each URL, each on a new connection, without waiting for earlier ones. Prints one JSON line for each
// (LoadResult in steady-load.ts). After SIGTERM it starts no more, and exits when the last one has ended.
// A name is resolved for each request, by one query, and one of its addresses is tried.
// usage: steady-load.mjs PER_SECOND TIMEOUT_MS FIRST_RANGE URL…
import { Resolver } from "node:dns";
import { connect } from "node:net";

const [perSecond, timeoutMs, firstRange] = process.argv.slice(2, 5).map(Number);
const urls = process.argv.slice(5).map((text) => new URL(text));

/**
 * A task sees the client's own address and port, so two connections from one port through different hosts would be one to it. Each URL therefore
 * has a range of client ports of its own, below those that the kernel hands out.
 */
const PORTS = { first: 10_000, perRange: 2500, ranges: 9 };
/** Makes a request larger than one packet. */
const PADDING = `padding: ${"x".repeat(2000)}\r\n`;
let turn = 0;
let lookUps = 0;

/** A new resolver has no cache. */
function lookUp(name, result, done) {
  new Resolver({ tries: 1, timeout: timeoutMs }).resolve4(name, (error, addresses) => {
    result.address = addresses?.[lookUps++ % addresses.length];
    if (error) done(Object.assign(error, { code: `DNS ${error.code}` }));
    else done(null, result.address, 4);
  });
}

function request({ href, hostname, port, pathname }, index) {
  const localPort = PORTS.first + ((firstRange + index) % PORTS.ranges) * PORTS.perRange + (turn % PORTS.perRange);
  const result = { url: href, started: Date.now() };
  let text = "";
  const lookup = (name, _options, done) => lookUp(name, result, done);
  const socket = connect(
    { host: hostname, port: Number(port || 80), localPort, lookup, autoSelectFamily: false },
    () => {
      result.connected = Date.now();
      socket.write(`GET ${pathname} HTTP/1.0\r\n${PADDING}\r\n`);
    },
  );
  const timer = setTimeout(() => socket.destroy(new Error("no answer")), timeoutMs);
  socket.on("data", (chunk) => {
    text += chunk;
  });
  socket.on("error", ({ code, message }) => {
    result.error = code ?? message;
  });
  socket.on("close", () => {
    clearTimeout(timer);
    const [, body] = /^HTTP\/1\.\d 200 .*?\r\n\r\n(.*)$/s.exec(text) ?? [];
    if (result.error === undefined && body !== undefined) result.answer = body.trim();
    else result.error ??= text.split("\r\n")[0] || "closed without an answer";
    console.log(JSON.stringify({ ...result, ended: Date.now() }));
  });
}

// A busy machine skips ticks, and gets no burst afterwards.
const ticks = setInterval(() => {
  urls.forEach(request);
  turn++;
}, 1000 / perSecond);
process.once("SIGTERM", () => clearInterval(ticks));
// The reader of the output has exited.
process.stdout.on("error", () => process.exit(0));
