/** Compares the objects of a running host with what a release has printed of them. */
import type { ExecutionContext } from "ava";
import type { ReleasedHost } from "./released-host.js";

/** Checks the objects that both 2b5ef5b7 and 9a3bfbf0 have recorded. */
export function hasObjects(t: ExecutionContext, host: ReleasedHost): void {
  const changing = {
    network: [],
    secret: [],
    service: ["running", "desired", "completed", "portProblems"],
    notify: ["status", "reason", "waiting"],
    "backup-target": ["clusterBackup"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), host.archive.recorded(`${kind}-ls`, keys), kind);
  t.like(host.shown("image", "ls", "--cluster"), host.archive.recorded("image-ls", ["holderIds", "problem"]));
  t.like(host.shown("service", "inspect", "shop_web"), host.archive.recorded("shop_web"));
}

/** Checks the objects that 088627d5 has recorded. */
export function hasBlog(t: ExecutionContext, host: ReleasedHost): void {
  const changing = {
    network: [],
    secret: [],
    config: [],
    service: ["running", "desired", "completed", "portProblems"],
    // One volume had its first backup after that of the state.
    "backup-target": ["clusterBackup", "volumes"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), host.archive.recorded(`${kind}-ls`, keys), kind);
  for (const name of ["blog_db", "blog_pair", "blog_sorry", "blog_web"])
    t.like(host.shown("service", "inspect", name), host.archive.recorded(name), name);
  t.like(host.shown("ingress", "inspect"), host.archive.recorded("ingress-inspect", ["proxies"]));
  t.like(host.shown("stack", "history", "broken"), host.archive.recorded("broken-history"));
}
