/** Tests that what a Compose file says of volumes reaches the mount, or is warned of. */
import test from "ava";
import { slotUser, volumeUses } from "../../src/model/volumes/volume-use.js";
import { loadText } from "./load-text.js";

function load(service: string, volume = "{}") {
  return loadText(`services: { db: { image: a, ${service} } }\nvolumes: { data: ${volume} }`);
}

test("labels and driver options of a volume decide whether it is pinned", (t) => {
  const kindOf = (volume: string) =>
    volumeUses(slotUser("", load('volumes: ["data:/data:rw"]', volume).services[0]!.spec, 1))[0]?.kind;
  t.is(kindOf("{}"), "local");
  t.is(kindOf("{ labels: [tswarm.volume.scope=per-node] }"), "per-node");
  t.is(kindOf('{ driver_opts: { type: nfs, device: ":/srv" } }'), "remote");
});

test("settings of volumes that have no effect are warned of", (t) => {
  const warnings = (service: string, volume?: string) => load(service, volume).warnings.join("\n");
  t.is(warnings('volumes: ["data:/data:ro,nocopy"]'), "");
  t.regex(warnings('volumes: ["data:/data:readonly"]'), /the mount option readonly \(in db\)/);
  t.regex(
    warnings('volumes: ["data:/data"]', "{ external: true, labels: [a=b] }"),
    /labels of an external volume \(in data\)/,
  );
  t.regex(
    warnings("volumes: [{ source: data, target: /data, tmpfs: { size: 1 } }]"),
    /volumes.tmpfs of a mount of type volume/,
  );
  t.regex(warnings("volumes: [{ target: /data, volume: { labels: [a=b] } }]"), /labels without a source/);
  t.regex(
    warnings('volumes: ["data:/data"], tmpfs: /data'),
    /both a volume and a tmpfs at \/data; only the tmpfs is mounted/,
  );
});
