/** Shows what a deployment does, and how far each service is. */

import { isArchiveSecret } from "../../model/stacks/project-files.js";
import type { RolloutServiceState } from "../../rollout/steps.js";
import type { AppliedChange } from "../../stacks/deploy/create-objects.js";
import type { Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printMessage } from "../render/message.js";
import { Redraw } from "../render/redraw.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { wrap } from "../render/wrap.js";
import { fitToScreen } from "../service/progress/display.js";
import { shownFailure } from "../service/progress/failure-text.js";
import type { Terminal } from "../terminal.js";
import { ProgressLog, stateText } from "./progress-log.js";

/** A line that is too long goes on below the state, unless long names would leave it no room. */
const MAX_INDENT = 20;

export class StackDisplay {
  /** The changes that were applied so far, in order. */
  readonly changes: (AppliedChange & { readonly undo?: AppliedChange["action"] })[] = [];
  /** Whether the command has got as far as making changes, so that its output lists them. */
  hasBegun = false;
  /** Whether this is a takeover, which undoes a failed deployment itself and words the outcome. */
  isTakeover = false;
  /** What to say each time that all services have converged. */
  verifyNote: string | undefined;
  #hasConverged = false;
  readonly #invocation: Invocation;
  readonly #isQuiet: boolean;
  readonly #screen: Redraw | undefined;
  readonly #progressLog = new ProgressLog();
  readonly #uncounted: Terminal;

  /** @param uncounted gets the warnings about a result, which --strict does not count */
  constructor(invocation: Invocation, isQuiet: boolean, uncounted = invocation.terminal) {
    this.#uncounted = uncounted;
    this.#invocation = invocation;
    this.#isQuiet = isQuiet;
    this.#screen = invocation.terminal.isScreen && !isQuiet ? new Redraw(invocation.terminal) : undefined;
  }

  /** Returns the functions by which a deployment reports to this display. */
  reports(): Pick<StackDisplay, "did" | "progress" | "warn" | "tell"> {
    return {
      did: (change) => this.did(change),
      progress: (states) => this.progress(states),
      warn: (text) => this.warn(text),
      tell: (text) => this.tell(text),
    };
  }

  /** Records a change that was applied, and prints it. */
  did(change: AppliedChange): void {
    this.changes.push(change);
    if (this.#invocation.settings.format === "json" || isArchiveSecret(change)) return;
    // Both outputs may be the same screen, on which the lines below are drawn anew.
    this.#screen?.draw([]);
    this.#invocation.terminal.write(visible(`${change.kind} ${change.name} ${change.action}`).concat("\n"));
  }

  /** Adds a change of the undo to the object's entry, since scripts take each entry for a change of the deployment. */
  undid(change: AppliedChange): void {
    const at = this.changes.findLastIndex(({ id }) => id === change.id);
    // An object that only a superseded deployment has changed has no entry yet.
    if (at < 0) this.changes.push({ ...change, undo: change.action });
    else this.changes[at] = { ...this.changes[at]!, undo: change.action };
  }

  warn(text: string): void {
    this.#screen?.draw([]);
    printWarnings(this.#invocation.terminal, [shownFailure(text)]);
  }

  /** Prints a status message, unless --quiet was given. */
  tell(text: string): void {
    if (this.#isQuiet) return;
    this.#screen?.draw([]);
    if (text.startsWith("warning: ")) printMessage(this.#uncounted, text);
    else this.#print(text);
  }

  progress(states: readonly RolloutServiceState[]): void {
    if (this.#isQuiet) return;
    const hasConverged = states.every(({ progress }) => progress?.converged);
    if (hasConverged && !this.#hasConverged && this.verifyNote) this.tell(this.verifyNote);
    this.#hasConverged = hasConverged;
    const { terminal } = this.#invocation;
    const width = Math.max(...states.map(({ name }) => name.length));
    if (this.#screen) {
      const maxLines = terminal.rows() - 2;
      const open = states.filter(({ progress }) => !progress?.converged);
      const shown = (states.length > maxLines ? open : states).slice(0, maxLines);
      const lines = shown.map((state) => visible(`${state.name.padEnd(width)}   ${stateText(state)}`));
      this.#screen.draw(
        fitToScreen(
          lines,
          shown.flatMap(({ progress }) => progress?.slots ?? []),
          terminal,
          " ".repeat(Math.min(width + 3, MAX_INDENT)),
        ),
      );
      return;
    }
    this.#log(states);
  }

  /** Lets a wait without news show a sign of life. */
  idle(): void {
    this.#log(undefined);
  }

  /** Says that the services go back, so that their last states no longer hold. */
  beginUndo(stack: string): void {
    this.tell(`rolling back the stack ${stack}`);
    this.#log([]);
  }

  /** Prints the outcome of the command, below the last state of all services. */
  conclude(text: string): void {
    // The states of services that nothing has touched are no news.
    if (this.changes.length === 0) this.#screen?.draw([]);
    if (!this.#isQuiet) this.#print(text);
  }

  #log(states: readonly RolloutServiceState[] | undefined): void {
    if (this.#isQuiet || this.#screen) return;
    for (const line of this.#progressLog.lines(states, this.#invocation.terminal.now())) this.#print(line);
  }

  #print(text: string): void {
    const { terminal } = this.#invocation;
    const lines = terminal.isScreen ? wrap(visible(text), terminal.columns(), "    ") : [visible(text)];
    terminal.writeError(`${lines.join("\n")}\n`);
  }

  /** Ends the output, also after a failure. */
  end(): void {
    if (this.#invocation.settings.format === "json") printJson(this.#invocation, this.changes);
  }
}
