/** Reads what a working life has left: the rows of the database, the backups, and what the daemons hold. It asks PostgreSQL, restic and the kernel. */
import type { SshHost } from "../packaging/ssh-hosts.js";
import type { Life } from "./life.js";
import type { Footprint } from "./record.js";

/** Prints lines of a name and a number. A unit's cgroup also has the children of its daemon. Pushed images stay for an hour, so they are left out. */
const MEASURE = `for unit in tswarmd tswarm-manager; do
  for pid in $(cat /sys/fs/cgroup/system.slice/$unit.service/cgroup.procs); do
    awk -v unit=$unit '/^RssAnon/ { print "KiB of memory of " unit, $2 }' /proc/$pid/status || continue
    echo "descriptors of $unit $(ls /proc/$pid/fd | wc -l)"
  done
done
for folder in /var/lib/swarmd /run/tswarm; do
  echo "files in $folder $(find $folder -name image-blobs -prune -o -print | wc -l)"
  echo "KiB in $folder $(du -sk --exclude image-blobs $folder | cut -f1)"
done`;

export async function footprintOf(hosts: readonly SshHost[]): Promise<Footprint> {
  const sums: Record<string, number> = {};
  for (const { bed } of hosts) {
    for (const [, name, number] of (await bed.run(MEASURE)).matchAll(/^(.*) (\d+)$/gm)) {
      sums[name!] = (sums[name!] ?? 0) + Number(number);
    }
  }
  return sums;
}

export async function rowsOf(life: Life, host: SshHost, table: "orders" | "reports"): Promise<readonly number[]> {
  return (await life.inMember(host, `psql -Atc 'TABLE ${table}'`)).trim().split("\n").map(Number);
}

export interface Backup {
  readonly volume: string;
  readonly id: string;
  readonly timeMs: number;
}

/** Opens a volume's repository as docs/reference/backups.md says. */
function restic({ hosts }: Life, volume: string, command: string): Promise<string> {
  return hosts.laptop.bed.run(`key=$(cat ~me/recovery.key)
    export RESTIC_PASSWORD=$(printf 'tswarm-backup-v1 volume ${volume}' | openssl dgst -sha256 -r -hmac $key | cut -c1-64)
    restic --no-lock --no-cache --repo /mnt/backup/volume-${volume} ${command}`);
}

/** Returns the backups of a member of the database, the oldest first. */
export async function backupsOf(life: Life, volume: string): Promise<readonly Backup[]> {
  const listing = await restic(life, volume, "snapshots --json --tag tswarm=dump");
  const snapshots = JSON.parse(listing) as readonly { readonly id: string; readonly time: string }[];
  return snapshots.map(({ id, time }) => ({ volume, id, timeMs: Date.parse(time) }));
}

export async function ordersIn(life: Life, { volume, id }: Backup): Promise<ReadonlySet<number>> {
  const rows = await restic(life, volume, `dump ${id} /volume/dump | sed -n '/^COPY public.orders/,/^$/p'`);
  return new Set(rows.match(/^\d+$/gm)?.map(Number));
}
