/** Deploys what the hosts run, from the laptop: the recipes of the guides, and the shop of shop/app/shop.mjs. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeImage } from "../../scripts/fabric/image.js";
import { baseImageOf } from "../cluster/replication/bed.js";
import { toolsImage } from "../cluster/vpn/tools-image.js";
import { examplesOf } from "../guides/examples.js";
import { program } from "../https/application/images.js";
import { PROJECT } from "../sources.js";
import type { Hosts } from "./hosts.js";

const DATABASE = "examples/postgres-ha";
export const VOLUMES = ["pg_db1", "pg_db2", "pg_db3"];
export const BACKUP_INTERVAL_MS = 300_000;
const BACKUP_SCHEDULE = "*/5 * * * *";
/** The test reads from the backups when they were made. */
const KEEP_ALL = "s/^\\( *\\)tswarm.backup.load.*/&\\n\\1tswarm.backup.keep: all/";

export const deployShop = (version: string): string =>
  `cd shop; echo ${version} >app/version; tsctl stack deploy --build -c compose.yaml shop`;

/** A new image replaces all members of PostgreSQL and of etcd. */
export const deployDatabase = (version: string): string =>
  `cd pg; echo 'ENV VERSION=${version}' >>Dockerfile; tsctl stack deploy --build -c compose.yaml pg`;

export async function deployApplications({ all, laptop, share }: Hosts): Promise<void> {
  writeFileSync(join(share, "tools.tar"), toolsImage());
  const node = makeImage({ tags: ["node:22"], files: program("/bin/node", process.execPath) });
  writeFileSync(join(share, "node.tar"), node);
  cpSync(join(PROJECT, "test/life/shop"), join(share, "shop"), { recursive: true });
  const guide = examplesOf("networking#VPNs and floating addresses");
  const save = (title: string, name: string) =>
    writeFileSync(join(share, "shop", name), guide.find(({ text }) => text.startsWith(`# ${title}\n`))!.text);
  save("compose.yaml", "vpn.yaml");
  save("wg0.conf", "wg0.conf");
  save("office.conf", "shop.conf");
  const makeKeys = guide.filter(({ text }) => text.startsWith("wg genkey")).map(({ text }) => text);

  await laptop.run(`docker load -i /mnt/tools.tar; docker load -i /mnt/node.tar; docker import ${baseImageOf(DATABASE)} debian:12
    cp -r ${PROJECT}/${DATABASE} pg; cp -r /mnt/shop shop; echo 'FROM tools:1' >shop/Dockerfile
    mkdir shop/app/node_modules; cp -r ${PROJECT}/node_modules/{pg,pg-*,pgpass,postgres-*,split2,xtend} shop/app/node_modules

    openssl rand -hex 32 >recovery.key; tsctl secret create recovery-key recovery.key
    tsctl backup-target create main --repository /mnt/backup --password-secret recovery-key --cluster-schedule '${BACKUP_SCHEDULE}'
    # The history of tasks is full before the daemons' growth is measured.
    tsctl update --task-history-limit 2
    htpasswd -nbB ann right | tsctl secret create users -

    cd ~/shop; ${makeKeys.join("\n")}
    for key in *.key *.pub; do sed -i "s|<$key>|$(cat $key)|" wg0.conf shop.conf; done
    sed -i '/^DNS/d; s/192.0.2.1:/${all[0]!.address}:/' shop.conf

    cd ~/pg; sed -i '${KEEP_ALL}' compose.yaml
    for name in postgres replication patroni; do openssl rand -hex 16 >$name-password.txt; done`);
  await laptop.run(deployDatabase("0"));
  await laptop.run(deployShop("0"));
  await laptop.run(`cd pg; echo "BACKUP_SCHEDULE='${BACKUP_SCHEDULE}'" >.env; tsctl stack deploy -c compose.yaml pg`);
}

/** Connects the laptop to the gateway. @returns the shop's address in the VPN */
export async function connectVpn({ laptop }: Hosts): Promise<string> {
  await laptop.bed.run("systemd-run --service-type=oneshot --remain-after-exit wg-quick up ~me/shop/shop.conf");
  return (await laptop.bed.until("dig +short +time=1 +tries=1 @192.168.77.1 web | grep '^10\\.200\\.'")).trim();
}
