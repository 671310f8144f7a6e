/** Rule 6, first part: after status 0, every route that worked still works. */
import { canRun, type Role, servicesOf } from "../application.js";
import { type Act, hasFlag, isDeploymentBy, type RuleMaker, soleWriter } from "../journal.js";

/** Each has one route, whatever its service is called. */
const ROUTED: readonly Role[] = ["web", "admin"];

export const routeRule: RuleMaker = (journal, broken) => {
  const { inspector, running } = journal;
  const worked = new WeakMap<Act, readonly Role[]>();
  /** A version that crashes answers at some moments only. */
  const works = (role: Role): boolean => {
    const own = [...running].filter((process) => process.role === role);
    return own.length > 0 && own.every(({ service, version }) => canRun(version) && inspector!.visit(service) === 200);
  };
  return {
    began(act) {
      if (inspector && isDeploymentBy(act, "tsctl") && !hasFlag(act, "--detach")) worked.set(act, ROUTED.filter(works));
    },
    exited(act) {
      if (act.status !== 0 || soleWriter(journal) !== act || journal.wasDisturbed()) return;
      for (const [role, name] of servicesOf(act.app)) {
        const status = worked.get(act)?.includes(role) ? inspector!.visit(name) : 200;
        if (status !== 200) broken(`status 0, but a route no longer works: ${name} answers ${status}`);
      }
    },
  };
};
