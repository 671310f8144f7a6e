/** Compares the objects of a running host with what a release has printed of them. */
import type { ExecutionContext } from "ava";
import { HOST, type ReleasedHost } from "./released-host.js";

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

/** Checks the objects that 6121a6a1a has recorded. */
export function hasThreeStacks(t: ExecutionContext, host: ReleasedHost): void {
  const { archive } = host;
  const changing = {
    network: [],
    secret: [],
    config: [],
    service: ["running", "desired", "completed", "portProblems"],
    notify: ["status", "reason", "waiting"],
    "backup-target": ["clusterBackup"],
  };
  for (const [kind, keys] of Object.entries(changing))
    t.like(host.shown(kind, "ls"), archive.recorded(`${kind}-ls`, keys), kind);
  const services = archive.recorded("services");
  t.like(host.shown("service", "inspect", ...services.map(({ id }) => String(id))), services);
  for (const name of ["legacy", "shop"])
    t.like(host.shown("config", "inspect", `${name}.project-paths`), archive.recorded(`${name}-paths`), name);
  t.like(host.shown("stack", "history", "shop"), archive.recorded("stack-history", ["lostVolumes", "obstacle"]));
  t.like(host.shown("stack", "history", "plain"), archive.recorded("plain-history", ["lostVolumes", "obstacle"]));
  t.like(host.shown("env", "ls", "-p", "shop"), archive.recorded("env-ls"));
  t.like(host.shown("dashboard", "token", "ls"), archive.recorded("token-ls"));
  t.like(host.shown("cluster", "inspect"), archive.recorded("cluster", ["meta", "encryptionKeyLamportClock"]));
  t.like(host.shown("node", "inspect", HOST), [{ spec: archive.recorded("node")[0]!.spec }]);
}
