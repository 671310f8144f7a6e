/** Rule 2, first part: a failed update with a rollback ends on the last good version, unless that would open access. */
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { replicasOf } from "../../../src/manager/task-rules/shared-sandboxes.js";
import { canRun, isGood, type Role, servicesOf, variableOf } from "../application.js";
import { type Act, hasFlag, isDeploymentBy, type Journal, type RuleMaker, soleWriter } from "../journal.js";

interface State {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** The version that the service names, if all of its replicas run it. */
  readonly version: string | undefined;
  readonly message: string;
}

const WOULD_OPEN = /would open/;

export const rollbackRule: RuleMaker = (journal, broken) => {
  const { acts } = journal;
  let before: readonly State[] = [];
  /** What ran before the last deployment, while nothing else has happened since. */
  let previous: readonly State[] | undefined;
  /** The states that failed files have left behind. A rollback may pass them over, if it says so. */
  const halves = new Set<string>();

  function checkService(old: State, { name, role, version, message }: State): void {
    // After a completed update, `service rollback` returns to any previous version, as in Docker.
    if (acts.some(({ step }) => step.kind === "service rollback" && step.role === role) || WOULD_OPEN.test(message))
      return;
    if (version === undefined) broken(`no good version after a rollback: ${name} ran ${old.version} (${message})`);
    else if (version !== old.version && !acts.some((act) => asksFor(act, role, version)))
      broken(`not the last good version: ${name} runs ${version}, and ran ${old.version}`);
  }

  function checkStack(act: Act, now: readonly State[]): void {
    const maySkip =
      previous && halves.has(textOf(previous)) && act.output().includes("did not converge, and is skipped");
    if (
      act.step.kind === "stack rollback" &&
      act.status === 0 &&
      previous &&
      !maySkip &&
      textOf(now) !== textOf(previous)
    )
      broken(`stack rollback has skipped a version: ${textOf(now)} instead of ${textOf(previous)}`);
    if (!isDeploymentBy(act, "tsctl") || !hasFlag(act, "--rollback-on-failure") || !isWhole(before)) return;
    // An undo removes no login, so a new service stays if it protects a path.
    const isGuard = ({ id, role }: State): boolean =>
      role === "admin" && act.app.password !== "" && !before.some((old) => old.id === id);
    const undone = now.filter((state) => !isGuard(state));
    if (!isDeployed(act, now) && textOf(undone) !== textOf(before) && !WOULD_OPEN.test(act.output()))
      broken(`half a release: ${textOf(now)} instead of ${textOf(before)}`);
  }

  return {
    rested(services) {
      const now = services.flatMap((service) => stateOf(service, journal) ?? []);
      for (const state of acts[0]?.app.onFailure === "rollback" ? now : []) {
        const old = before.find(({ id }) => id === state.id);
        if (old?.version && !(isDisplaced(state, now) && !soleWriter(journal))) checkService(old, state);
      }
      const act = soleWriter(journal);
      if (act) checkStack(act, now);
      const isRelease = act && isDeploymentBy(act, "tsctl") && isWhole(before) && textOf(now) !== textOf(before);
      if (acts.length > 0) previous = isRelease ? before : undefined;
      const deployments = acts.filter(({ step }) => step.kind === "deploy");
      if (deployments.some((one) => isDeployed(one, now))) halves.delete(textOf(now));
      else if (deployments.length > 0 && textOf(now) !== textOf(before)) halves.add(textOf(now));
      before = now;
    },
  };
};

function stateOf(service: Service, { running }: Journal): State | undefined {
  const { id, spec, updateStatus } = service;
  const [name, role, wanted] = (["SERVICE", "ROLE", "VERSION"] as const).map((key) => variableOf(spec?.task, key)) as [
    string,
    Role,
    string,
  ];
  if (name === "migrate" || !replicasOf(service)) return undefined;
  const own = [...running].filter((process) => process.service === name && process.role === role);
  // Further replicas of the others wait for a volume or a port.
  const isUp =
    own.length >= (role === "web" ? replicasOf(service)! : 1) && own.every(({ version }) => version === wanted);
  return { id, name, role, version: isUp && canRun(wanted) ? wanted : undefined, message: updateStatus?.message ?? "" };
}

/** Whether a database, of which no update has failed, waits as rule 1 demands: it runs under its other name. */
function isDisplaced({ role, version, message }: State, states: readonly State[]): boolean {
  return role === "db" && !version && message === "" && states.some((one) => one.role === role && one.version);
}

function asksFor({ step, app }: Act, role: Role, version: string): boolean {
  if (step.kind === "service update") return step.version === version;
  return step.kind === "stack rollback" || (step.kind === "deploy" && app[role] === version);
}

function isDeployed({ app }: Act, states: readonly State[]): boolean {
  return servicesOf(app).every(([role, name]) => states.some((one) => one.name === name && one.version === app[role]));
}

function isWhole(states: readonly State[]): boolean {
  return states.length > 0 && states.every(({ version }) => version && isGood(version));
}

function textOf(states: readonly State[]): string {
  return states
    .map(({ name, version = "down" }) => `${name} ${version}`)
    .sort()
    .join(", ");
}
