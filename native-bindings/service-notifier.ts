/** Reports the daemon's state to systemd (sd_notify(3)), where systemd started it. */
import { sendUnixDatagram } from "./unix-datagram.js";

export interface Notifier {
  ready(status: string): void;
  status(text: string): void;
  stopping(): void;
  /** Stops the watchdog notifications. */
  close(): void;
}

type Environment = Readonly<Record<string, string | undefined>>;
type Send = (path: string, data: Uint8Array) => void;

/**
 * Creates the notifier. Watchdog notifications are sent in half the interval that systemd requires, and from the event loop, so
 * that a process whose event loop hangs sends none.
 * @param environment the process's environment, of which NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID are used
 */
export function notifier(
  environment: Environment,
  log: (line: string) => void,
  send: Send = sendUnixDatagram,
): Notifier {
  const path = environment.NOTIFY_SOCKET;
  let hasFailed = false;
  const notify = (...lines: readonly string[]) => {
    if (!path) return;
    try {
      send(path, Buffer.from(lines.join("\n")));
    } catch (error) {
      if (!hasFailed) log(`cannot notify systemd (${path}): ${(error as Error).message}`);
      hasFailed = true;
    }
  };
  const periodMs = watchdogMs(environment);
  const timer = path && periodMs ? setInterval(() => notify("WATCHDOG=1"), periodMs).unref() : undefined;
  return {
    ready: (status) => notify("READY=1", `STATUS=${status}`),
    status: (text) => notify(`STATUS=${text}`),
    stopping: () => notify("STOPPING=1"),
    close: () => clearInterval(timer),
  };
}

/** Time between two watchdog notifications; undefined where systemd does not require any from this process. */
export function watchdogMs(environment: Environment, pid = process.pid): number | undefined {
  const watchdogPid = environment.WATCHDOG_PID;
  if (watchdogPid && Number(watchdogPid) !== pid) return undefined;
  const periodUs = Number(environment.WATCHDOG_USEC);
  return periodUs > 0 ? Math.max(1, Math.floor(periodUs / 2000)) : undefined;
}
