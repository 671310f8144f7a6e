/** Charts of the last minutes. The SVG is stretched to its place, so all text is HTML beside it. */
import { useState } from "preact/hooks";
import { formatSpan } from "../format.js";
import "./traffic.css";

export interface Line {
  readonly name: string;
  /** One for each step, the newest last; null where nothing is known. */
  readonly values: readonly (number | null)[];
}

interface ChartProps {
  readonly title: string;
  readonly lines: readonly Line[];
  /** It is drawn as a dashed line. */
  readonly limit?: { readonly name: string; readonly value: number } | undefined;
  readonly stepMs: number;
  /** What the axis counts in: 1000, or 1024 for bytes. */
  readonly base: number;
  format(value: number): string;
}

/** Times up to this long ago are given in seconds. */
const EXACT_MS = 300_000;
/** A line may pass its limit by this factor before the axis grows, as the CPU use of a throttled task does. */
const OVERSHOOT = 1.05;

/** Returns the top of an axis, whose half is a round number too. */
function ceiling(max: number, base: number): number {
  const unit = base ** Math.max(0, Math.floor(Math.log(Math.max(max, 1)) / Math.log(base)));
  return unit * ([2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600].find((round) => round * unit >= max) ?? base);
}

function Area({ values, top, index }: Pick<Line, "values"> & { readonly top: number; readonly index: number }) {
  let line = "";
  let fill = "";
  for (const [at, value] of values.entries()) {
    if (value === null) continue;
    const x = ((100 * at) / (values.length - 1)).toFixed(2);
    const point = `${x} ${(100 - (100 * value) / top).toFixed(1)}`;
    const [isFirst, isLast] = [at - 1, at + 1].map((beside) => typeof values[beside] !== "number");
    line += `${isFirst ? `M${point}` : ""}L${point}`;
    fill += `${isFirst ? `M${x} 100` : ""}L${point}${isLast ? "V100z" : ""}`;
  }
  return (
    <g class={`series-${index}`}>
      <path class="fill" d={fill} />
      <path class="line" d={line} />
    </g>
  );
}

export function Sparkline({ values, top }: Pick<Line, "values"> & { readonly top?: number }) {
  return (
    <svg class="plot sparkline" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <Area values={values} top={top ?? Math.max(1, ...values.map(Number))} index={0} />
    </svg>
  );
}

/** The pointer and the arrow keys choose the step whose values the legend shows. */
export function Chart({ title, lines, limit, stepMs, base, format }: ChartProps) {
  const last = lines[0]!.values.length - 1;
  const [chosen, choose] = useState<number>();
  const at = chosen ?? last;
  const peak = Math.max(...lines.flatMap(({ values }) => values.map(Number)));
  const top = limit && peak <= OVERSHOOT * limit.value ? limit.value : ceiling(peak, base);
  const span = (ms: number) => (ms <= EXACT_MS ? `${ms / 1000} s` : formatSpan(ms));
  const ago = (step: number) => (step === last ? "now" : `${span((last - step) * stepMs)} ago`);
  const shown = (values: Line["values"]) => (values[at] === null ? "–" : format(values[at]!));
  const within = (step: number) => Math.min(last, Math.max(0, Math.round(step)));
  const point = ({ clientX, currentTarget }: PointerEvent) => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    choose(within((last * (clientX - left)) / width));
  };
  const press = (event: KeyboardEvent) => {
    const step = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: last }[event.key];
    if (step === undefined) return;
    event.preventDefault();
    choose(within(step));
  };
  return (
    <section class="card chart" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <p class="aside">
          {chosen !== undefined && <span>{ago(at)}</span>}
          {lines.map(({ name, values }, index) => (
            <span key={name} class={`key series-${index}`}>
              {name} <b>{shown(values)}</b>
            </span>
          ))}
          {limit && (
            <span>
              {limit.name} <b>{format(limit.value)}</b>
            </span>
          )}
        </p>
      </header>
      <div class="axes">
        <div class="scale" aria-hidden="true">
          {[top, top / 2, 0].map((value, index) => (
            <span key={index}>{value === 0 ? "0" : format(value)}</span>
          ))}
        </div>
        <div
          class="canvas"
          role="slider"
          tabIndex={0}
          aria-label={`${title}: time`}
          aria-valuemin={0}
          aria-valuemax={last}
          aria-valuenow={at}
          aria-valuetext={`${ago(at)}: ${lines.map(({ name, values }) => `${name} ${shown(values)}`).join(", ")}`}
          onPointerMove={point}
          onPointerLeave={() => choose(undefined)}
          onBlur={() => choose(undefined)}
          onKeyDown={press}
        >
          <svg class="plot" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
            <path
              class="grid"
              d={`M0 0H100M0 50H100M0 100H100${chosen === undefined ? "" : `M${(100 * at) / last} 0V100`}`}
            />
            {lines.map(({ name, values }, index) => (
              <Area key={name} values={values} top={top} index={index} />
            ))}
            {limit && <path class="limit" d={`M0 ${100 - (100 * limit.value) / top}H100`} />}
          </svg>
        </div>
        <div class="period" aria-hidden="true">
          <span>{formatSpan((last + 1) * stepMs)} ago</span>
          <span>now</span>
        </div>
      </div>
    </section>
  );
}
