/** Prints a conversion, ready to paste. */
import { stringify } from "yaml";
import { quote } from "../../model/text/shell-quote.js";
import type { Conversion } from "./convert.js";
import type { KeptVariables } from "./kept-variables.js";

/** A service needs an image, even if it has no task to run that. */
const CARRIER_IMAGE = "busybox";

/** Returns a Compose file with only the new labels, in the form that each service has. It can also be deployed over the original. */
export function composeText({ services, commands }: Conversion, variables: KeptVariables): string {
  if (services.length === 0) return "";
  const entries = services.map(({ subject, labels }) => {
    const pairs = labels.map(({ label, value }) => [label, variables.forCompose(value)] as const);
    const written = subject.isList ? pairs.map((pair) => pair.join("=")) : Object.fromEntries(pairs);
    const service = subject.isNew
      ? { image: CARRIER_IMAGE, deploy: { replicas: 0, labels: written } }
      : { deploy: { labels: written } };
    return [subject.source.name, service] as const;
  });
  const comments =
    commands.length > 0
      ? [
          `Run these commands first${commands.some((text) => text.includes("${")) ? ", with their variables set" : ""}:`,
          ...commands.map((text) => `  ${text}`),
        ]
      : [];
  const head = comments.flatMap((text) => text.split(/[\r\n]/)).map((line) => `# ${line}\n`);
  return head.join("") + stringify({ services: Object.fromEntries(entries) }, { lineWidth: 0, version: "1.1" });
}

/** Returns the commands that give running services their labels. */
export function scriptText({ services, commands }: Conversion, variables: KeptVariables): string {
  const updates = services.map(({ subject, labels }) => {
    const name = quote(subject.source.name);
    const flag = subject.isNew ? "--label" : "--label-add";
    const flags = labels.map(({ label, value }) => `${flag} ${variables.forShell(`${label}=${value}`)}`);
    const lines = subject.isNew
      ? [`tsctl service create --name ${name} --replicas 0 --image ${CARRIER_IMAGE} --no-resolve-image`, ...flags]
      : ["tsctl service update", ...flags, name];
    return lines.join(" \\\n  ");
  });
  return [...commands, ...updates].map((text) => `${text}\n`).join("");
}
