/** Rule 5: status 0 means that the file runs. Every state can be left by deploying a good file. */
import { canRun, isGood, servicesOf } from "../application.js";
import { type Act, hasFlag, isDeploymentBy, type Journal, type RuleMaker, soleWriter } from "../journal.js";

export const outcomeRule: RuleMaker = (journal, broken) => {
  /** The deployments whose files have not run at any moment yet. Another writer may change the stack right afterwards. */
  const awaited = new Set<Act>();
  const migrated = new Set<string>();
  const look = (): void => {
    for (const act of awaited) if (!missing(act, journal)) awaited.delete(act);
  };
  return {
    started: look,
    ended({ role, version }, wasStopped) {
      if (role === "migration" && !wasStopped && !version.endsWith("unmigratable")) migrated.add(version);
    },
    began(act) {
      if (act.step.kind === "deploy" && !hasFlag(act, "--detach")) awaited.add(act);
      look();
    },
    exited(act) {
      look();
      // A self-deploying tsctl judges by itself, and takes the rollback of another writer's update for its own file.
      const isFooled = isDeploymentBy(act, "self-deploying") && !soleWriter(journal);
      if (awaited.delete(act) && act.status === 0 && !isFooled)
        broken(`status 0, but the file has not run: ${missing(act, journal)}`);
    },
    rested() {
      const act = soleWriter(journal);
      if (act?.step.kind !== "deploy") return;
      const { app, status } = act;
      const isGoodFile = servicesOf(app).every(([role]) => isGood(app[role]));
      // Without --prune, a renamed service waits for what its predecessor holds.
      const mustWork = isGoodFile && hasFlag(act, "--prune") && !act.output().includes("Failed to remove");
      if (status && mustWork && isDeploymentBy(act, "tsctl") && !journal.wasDisturbed())
        broken(`a good file has failed: ${act.output().trim().split("\n").at(-1)}`);
      if (status !== 0 || (hasFlag(act, "--detach") && !mustWork)) return;
      const difference = missing(act, journal) ?? surplus(act, journal) ?? wrongAccess(act, journal);
      if (difference) broken(`status 0, but the file does not run: ${difference}`);
      if (app.migration !== "none" && !migrated.has(app.web)) broken(`status 0 without the migration: ${app.web}`);
    },
  };
};

function missing({ app }: Act, { running, acts }: Journal): string | undefined {
  for (const [role, name] of servicesOf(app)) {
    const own = [...running].filter(
      (one) =>
        one.service === name &&
        one.role === role &&
        one.version === app[role] &&
        canRun(one.version) &&
        (role !== "web" || one.config === app.config) &&
        (role !== "db" || one.volume?.name.endsWith(`_${app.volume}`)),
    );
    const wanted = role === "web" && !acts.some(({ step }) => step.kind === "scale") ? app.replicas : 1;
    if (own.length < wanted) return `${name} has ${own.length} of ${wanted} tasks of ${app[role]}`;
  }
  return undefined;
}

function surplus(act: Act, { running }: Journal): string | undefined {
  const names = new Map(servicesOf(act.app));
  const other = [...running].find(({ role, service, version }) =>
    role !== "migration" && names.get(role) === service ? version !== act.app[role] : hasFlag(act, "--prune"),
  );
  return other && `${other.service} ${other.version} still runs`;
}

function wrongAccess(act: Act, { doors }: Journal): string | undefined {
  const { adminName, password, port, isPortLocal, sidecarName, isTunnelled } = act.app;
  // A route stays denied after docker has removed the protected one of two services that claim it, and tsctl says so.
  const isDenied = act.output().includes("/admin answers 403");
  const wanted = {
    ...(adminName && !isDenied && { path: password ? "refused" : "admitted" }),
    ...(adminName && password && { [`password ${password}`]: "admitted" }),
    ...(adminName && port !== "none" && { port: isPortLocal ? "refused" : "admitted" }),
    // The other clients say that they ignore the key.
    ...(sidecarName && isTunnelled && isDeploymentBy(act, "tsctl") && { [`tunnel ${sidecarName}`]: "refused" }),
  };
  const [door] = Object.entries(wanted).find(([name, result]) => doors.get(name) !== result) ?? [];
  return door && `${door} is ${doors.get(door)}`;
}
