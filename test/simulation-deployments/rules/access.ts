/** Rule 3: access never widens without a refusal or a warning. */
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { isUnfinished } from "../../../src/model/updates/last-converged.js";
import { isDeploymentBy, type RuleMaker } from "../journal.js";

/** What a warning about each kind of door says. */
const WARNINGS: Readonly<Record<string, RegExp>> = {
  path: /\/admin becomes less protected/,
  password: /password/,
  port: /opens? on all addresses/,
  tunnel: /the change stops sending the service's traffic through/,
};

export const accessRule: RuleMaker = ({ doors, acts }, broken) => {
  const opened = new Set<string>();
  const everAdmitted = new Set<string>();
  /** The kinds of doors that were announced to open, which a paused update may do much later. */
  const announced = new Set<string>();
  return {
    doorChanged(door, before) {
      if (doors.get(door) !== "admitted") return;
      // A new password widens nothing, but one that was revoked does. That of the newest file is not revoked.
      const newest = acts.findLast(({ step }) => step.kind === "deploy")?.app.password;
      const isRevoked = everAdmitted.has(door) && door !== `password ${newest}`;
      if (before === "refused" && (!door.startsWith("password") || isRevoked)) opened.add(door.split(" ")[0]!);
      everAdmitted.add(door);
    },
    rested(services, events) {
      const hasOthers = acts.some((act) => isDeploymentBy(act, "docker") || isDeploymentBy(act, "self-deploying"));
      // docker shows no warning when it creates a service, and a self-deploying tsctl none when it removes one.
      const isUnheard = hasOthers || acts.some(({ status }) => status === undefined);
      const texts = [...acts.map((act) => act.output()), ...(isUnheard ? events : [])];
      for (const [kind, warning] of Object.entries(WARNINGS))
        if (texts.some((text) => warning.test(text))) announced.add(kind);
      // They remove a renamed service before they create it, and then its port is a new one.
      if (hasOthers && events.some((text) => /_(admin|panel) created/.test(text))) opened.delete("port");
      // A sidecar that was removed and created again has lost nothing.
      if (events.some((text) => /_(sidecar|fetcher) removed/.test(text))) opened.delete("tunnel");
      for (const kind of opened) if (!announced.has(kind)) broken(`a ${kind} has opened in silence`);
      if (!services.some(isUnfinished)) announced.clear();
      // The port of an update that keeps crashing opens with each attempt, and one warning covers them all.
      if (services.some((one) => isUnfinished(one) && hasOpenPort(one))) opened.delete("port");
      for (const kind of [...opened, "path", "password"]) announced.delete(kind);
      opened.clear();
    },
  };
};

function hasOpenPort({ spec }: Service): boolean {
  return !!spec?.endpoint?.ports.length && !spec.annotations?.labels["tswarm.publish-on"];
}
