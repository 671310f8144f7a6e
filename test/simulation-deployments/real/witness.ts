/** The program of every container. It writes its start and its end to a file that all hosts share. */
import { readFileSync, writeFileSync } from "node:fs";
import { makeImage } from "../../../scripts/fabric/image.js";
import { DATA_PATH, IMAGES } from "../application.js";
import type { Observer, Process } from "../site.js";

const PROGRAM = `#!/bin/sh
[ "$1" != migrate ] || ROLE=migration
read -r id </proc/sys/kernel/random/uuid
end() { trap '' TERM; echo "$1,$id" >>/witness; exit "$2"; }
pause() { sleep "$1" & wait $!; }
trap 'end stopped 143' TERM
if [ $ROLE = db ]; then
  volume=$(sed -n 's|.*/volumes/\\([^/]*\\)/_data ${DATA_PATH} .*|\\1|p' /proc/self/mountinfo)
  rows=$(ls ${DATA_PATH})
  touch ${DATA_PATH}/rows
fi
echo "started,$id,$HOST,$SERVICE,$ROLE,$VERSION,$(cat /settings 2>/dev/null),$volume,$rows,$(readlink /proc/self/ns/net)" >>/witness
case $ROLE-$VERSION in
migration-*-unmigratable) end exited 1 ;;
migration-*) pause 1; end exited 0 ;;
*-broken) end exited 1 ;;
esac
httpd -h /www
httpd -p 81 -h /www
touch /ready
case $VERSION in
*-crashing) until [ -e /checked ]; do pause 0.1; done; pause 0.2; end exited 1 ;;
esac
pause 100000
`;

export function witnessImage(): Buffer {
  const Healthcheck = { Test: ["CMD", "cp", "/ready", "/checked"], Interval: 3e9, Retries: 20 };
  const files = { "/program": PROGRAM, "/www/admin": "ok" };
  return makeImage({ tags: Object.values(IMAGES), files, config: { Entrypoint: ["/program"], Healthcheck } });
}

export class Witness {
  readonly #running = new Map<string, Process & { readonly network: string }>();
  #linesRead = 0;

  constructor(readonly path: string) {
    writeFileSync(path, "");
  }

  /** Reports the lines that are new. */
  tell(observer: Observer): void {
    const lines = readFileSync(this.path, "utf8").split("\n").slice(this.#linesRead, -1);
    this.#linesRead += lines.length;
    for (const line of lines) {
      const [event, id = "", host = "", service = "", role, version = "", config, name, rows, network = ""] =
        line.split(",");
      if (event === "started") {
        const isTunnelled = [...this.#running.values()].some((one) => one.role === "vpn" && one.network === network);
        const volume = name ? { name, isEmpty: rows === "" } : undefined;
        this.#running.set(id, {
          host,
          service,
          role: role as Process["role"],
          version,
          config,
          volume,
          isTunnelled,
          network,
        });
        observer.started(this.#running.get(id)!);
      } else if (this.#running.has(id)) {
        observer.ended(this.#running.get(id)!, event === "stopped");
        this.#running.delete(id);
      }
    }
  }
}
