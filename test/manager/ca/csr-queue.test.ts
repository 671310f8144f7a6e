import test from "ava";
import { CsrQueue } from "../../../src/manager/ca/csr-queue.js";
import { makeCsr } from "../../../src/security/pki/csr.js";

test("a thousand CSRs are checked a few per event loop turn; invalid and excess ones are refused", async (t) => {
  const desk = new CsrQueue();
  const { csrPem } = makeCsr();
  let isOver = false;
  let turns = 0;
  const count = () => {
    turns++;
    if (!isOver) setImmediate(count);
  };
  setImmediate(count);
  const all = Array.from({ length: 1000 }, () => desk.check(csrPem));
  const broken = t.throwsAsync(desk.check("-----BEGIN NOTHING-----"), { message: /^invalid argument: / });
  await Promise.all(all);
  await broken;
  isOver = true;
  t.true(turns >= 100, `${turns} turns of the event loop`);

  const crowd = Array.from({ length: 2000 }, () => desk.check(csrPem));
  await t.throwsAsync(desk.check(csrPem), {
    message: /^2000 certificate requests are already pending: try again later$/,
  });
  await Promise.all(crowd);
  await desk.check(csrPem);
});
