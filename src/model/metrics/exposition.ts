/**
 * Writes samples in Prometheus' text format. Each scrape starts with an empty page, so that the series of removed objects disappear, and what is not
 * known is left out: a 0 could raise an alert.
 */
import { getOrAdd } from "../../async/get-or-add.js";
import { type LabelsOf, METRICS, type MetricName } from "./catalog.js";

/** The labels are required where the metric has any. */
type LabelArguments<Name extends MetricName> = keyof LabelsOf<Name> extends never ? [] : [labels: LabelsOf<Name>];

const SPECIAL = /[\\"\n]/;

export class Exposition {
  readonly #lines = new Map<MetricName, string[]>();
  /** The labels of the last sample, which the next ones often share. */
  #last: { readonly labels: object | undefined; readonly text: string } = { labels: undefined, text: "" };

  add<Name extends MetricName>(name: Name, value: number | boolean, ...[labels]: LabelArguments<Name>): void {
    if (labels !== this.#last.labels) this.#last = { labels, text: labels ? formatLabels(labels) : "" };
    this.#linesOf(name).push(`${name}${this.#last.text} ${Number(value)}\n`);
  }

  /** Adds the sum and the count of a summary. */
  addTotals(name: MetricName, sum: number, count: number): void {
    this.#linesOf(name).push(`${name}_sum ${sum}\n${name}_count ${count}\n`);
  }

  get text(): string {
    return [...this.#lines.values()].map((lines) => lines.join("")).join("");
  }

  #linesOf(name: MetricName): string[] {
    return getOrAdd(this.#lines, name, () => [
      `# HELP ${name} ${METRICS[name].help}\n# TYPE ${name} ${METRICS[name].type}\n`,
    ]);
  }
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  let text = "";
  for (const name in labels) text += `${text === "" ? "{" : ","}${name}="${escaped(labels[name]!)}"`;
  return `${text}}`;
}

function escaped(value: string): string {
  // Hardly any value needs it, and a test is much quicker than a replacement.
  return SPECIAL.test(value) ? value.replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n") : value;
}
