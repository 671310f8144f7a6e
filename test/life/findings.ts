/** Hands the record and the remains of a working life to its judges. */
import { BACKUP_INTERVAL_MS, VOLUMES } from "./applications.js";
import { faultsWithoutMessage, messagesWithoutFault, unresolvedErrors } from "./judges/messages.js";
import { lostWrites, wrongRequests } from "./judges/requests.js";
import { lateBackups, wrongMinutes } from "./judges/schedule.js";
import type { Life } from "./life.js";
import type { Span } from "./record.js";
import { backupsOf, ordersIn, rowsOf } from "./remains.js";

/** A backup waits for a member that is away, and is repeated after a failure. */
const BACKUP_DELAY_MS = 240_000;

/** Returns what is wrong, by the demand that it breaks. The clients must have stopped. */
export async function findingsOf(life: Life, span: Span): Promise<Readonly<Record<string, readonly unknown[]>>> {
  const { hosts, requests, notices, faults } = life;
  /** Gives what may lag behind the time to catch up. @returns what is still wrong */
  const eventually = async <T>(find: () => Promise<readonly T[]>) => {
    await life.until("nothing is wrong", async () => (await find()).length === 0).catch(String);
    return find();
  };
  const lostOnMembers = async () => {
    const tables = await Promise.all(hosts.all.map((host) => rowsOf(life, host, "orders")));
    return tables.flatMap((rows) => lostWrites(requests, new Set(rows)));
  };
  const problems = async () => JSON.parse(await life.type("tsctl why --format json")) as readonly object[];
  const lostInBackups: number[] = [];
  for (const volume of VOLUMES) {
    const backups = await backupsOf(life, volume);
    const timesMs = backups.map(({ timeMs }) => timeMs);
    faults.push(...lateBackups(volume, timesMs, span, BACKUP_INTERVAL_MS));
    const orders = backups.length > 0 ? await ordersIn(life, backups.at(-1)!) : new Set<number>();
    lostInBackups.push(...lostWrites(requests, orders, span.toMs - BACKUP_INTERVAL_MS - BACKUP_DELAY_MS));
  }
  const findings = {
    "acknowledged writes that a member lacks": await eventually(lostOnMembers),
    "acknowledged writes that a newest backup lacks": lostInBackups,
    "requests that must not have ended so": wrongRequests(requests, life),
    "minutes without exactly one run of the job": wrongMinutes(
      await rowsOf(life, hosts.all[0]!, "reports"),
      span,
      life,
    ),
    "problems that why finds": await eventually(problems),
    "errors whose end was not sent": await eventually(async () => unresolvedErrors(notices)),
    "messages without a fault": messagesWithoutFault(notices, faults),
    "lasting faults without a message": faultsWithoutMessage(notices, faults),
  };
  return Object.fromEntries(Object.entries(findings).filter(([, found]) => found.length > 0));
}
