/** Writes the findings of `setup` and `upgrade`. The subject of each is a host, a flag or a service. */

import { type Finding, wordsOf } from "../../model/findings/finding.js";
import { messageParts } from "../../model/text/message-parts.js";
import { detailsText } from "../render/message.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

export const WIDTH = 80;
const SCREEN = { isScreen: true, columns: () => WIDTH };

/** Advice in words continues the text. Commands, one a line, are to be run on the host. */
export function problemWords(problem: Finding) {
  const { text, advice, isCommand } = wordsOf(problem);
  const commands = isCommand ? advice.split("\n") : [];
  return { host: problem.subject, text: isCommand || advice === "" ? text : `${text}; ${advice}`, commands };
}

/** Gives each problem once: what is wrong after the hosts that have it, and below that the cause and the advice. */
export function problemsText(problems: readonly Finding[]): string {
  const groups = Map.groupBy(problems.map(problemWords), ({ text, commands }) => `${text}\n${commands}`);
  const blocks = [...groups.values()].map((alike) => {
    const { text, commands } = alike[0]!;
    const { headline, details, hints } = messageParts(text);
    const hosts = alike.map(({ host }) => host).join(", ");
    const quoted = commands.map((command) => `  ${command}`);
    const first = wrap(visible(`${hosts}: ${headline}`), WIDTH, "    ").join("\n");
    return `${first}\n${detailsText({ details: [...details, ...quoted], hints }, SCREEN)}`;
  });
  return blocks.join("");
}
