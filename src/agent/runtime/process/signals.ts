/** Converts signals between names and numbers, as signal(7) lists them for this machine. */
import { constants } from "node:os";

/** The name of a signal, such as "SIGTERM". */
export type SignalName = NodeJS.Signals;

const byName = constants.signals as Readonly<Record<string, number>>;
const byNumber = new Map<number, SignalName>();
for (const [name, number] of Object.entries(byName)) {
  if (!byNumber.has(number)) byNumber.set(number, name as SignalName);
}

/** Parses a signal: "SIGTERM", "term" and "15" all give "SIGTERM", and anything else gives undefined. Real-time signals have no name here. */
export function parseSignal(text: string): SignalName | undefined {
  if (/^\d+$/.test(text)) return byNumber.get(Number(text));
  const upper = text.toUpperCase();
  const name = upper.startsWith("SIG") ? upper : `SIG${upper}`;
  return Object.hasOwn(byName, name) ? (name as SignalName) : undefined;
}

/** The signal that a shell's status stands for: 137 → "SIGKILL". A program may also exit with such a number by itself. */
export function signalOfStatus(status: number): SignalName | undefined {
  return status > 128 ? byNumber.get(status - 128) : undefined;
}
