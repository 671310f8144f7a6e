/** Prints a conversion, ready to paste. */
import { stringify } from "yaml";
import { quote } from "../../model/text/shell-quote.js";
import type { Conversion } from "./convert.js";
import type { KeptVariables } from "./kept-variables.js";

/** Returns a Compose file with only the new labels, in the form that each service has. It can also be deployed over the original. */
export function composeText({ services, commands }: Conversion, variables: KeptVariables): string {
  if (services.length === 0) return "";
  const entries = services.map(({ subject, labels }) => {
    const pairs = labels.map(({ label, value }) => [label, variables.forCompose(value)] as const);
    const written = subject.isList ? pairs.map((pair) => pair.join("=")) : Object.fromEntries(pairs);
    return [subject.source.name, { deploy: { labels: written } }] as const;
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
    const flags = labels.map(({ label, value }) => `--label-add ${variables.forShell(`${label}=${value}`)}`);
    return ["tsctl service update", ...flags, quote(subject.source.name)].join(" \\\n  ");
  });
  return [...commands, ...updates].map((text) => `${text}\n`).join("");
}
