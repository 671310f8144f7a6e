import { closeSync, constants, openSync, writeSync } from "node:fs";
import test from "ava";
import { openTerminal } from "../../../src/agent/runtime/process/exec/command-streams.js";

const PARTS = 10;
const PART = "what a program writes at a terminal ".repeat(40);

test("all that a program wrote at a terminal is read, however soon it ends after that", async (t) => {
  const streams = openTerminal({ rows: 24, columns: 80 }, 0);
  t.teardown(() => streams.close());
  const program = openSync(streams.terminal!, constants.O_RDWR | constants.O_NOCTTY);
  streams.taken();
  // Write more than one read returns, but less than the kernel buffers.
  for (let part = 0; part < PARTS; part++) writeSync(program, PART);
  closeSync(program);
  let seen = "";
  for await (const chunk of streams.stdout) seen += String(chunk);
  t.is(seen, PART.repeat(PARTS));
});
