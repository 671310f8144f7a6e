/** Shows a message of one line: first what failed, then each further clause and each command on a line of its own. */
import { causeParts } from "../../../model/text/cause-parts.js";
import { capital } from "../format.js";
import { Command } from "./command.js";
import { Notice } from "./layout.js";

/** A name keeps its case. */
function withCapital(text: string, name?: string): string {
  return name && text.startsWith(name) ? text : capital(text);
}

/** @param name that of the object which the message is about */
export function Message({ text, name }: { readonly text: string; readonly name?: string }) {
  const { headline, details, hints, output } = causeParts(text);
  const isAlone = details.length + hints.length === 0;
  return (
    <div class="message-parts">
      <p>{withCapital(isAlone ? headline : headline.replace(/(?<![.?])$/, "."), name)}</p>
      {details.map((sentence) => (
        <p key={sentence}>{sentence}</p>
      ))}
      {output && (
        <p>
          Output: <span class="mono">{output}</span>
        </p>
      )}
      {hints.map(([purpose, command]) => (
        <div key={command} class="message-hint">
          <p>{purpose}:</p>
          <Command text={command} />
        </div>
      ))}
    </div>
  );
}

export function Failure({ text }: { readonly text: string }) {
  return (
    <Notice tone="error">
      <Message text={text} />
    </Notice>
  );
}
