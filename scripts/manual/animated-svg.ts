/** Draws the frames of a terminal as an SVG image that plays them in a loop, without scripts. This module is pure. */

export interface Still {
  readonly lines: readonly string[];
  readonly durationMs: number;
}

const FONT_PX = 14;
const CELL_PX = 8.43;
const LINE_PX = 19;
const MARGIN_PX = 14;

/**
 * The frames stand below each other like those of a film, which moves behind a window of one frame.
 * @param title describes the image for screen readers
 */
export function animatedSvg(stills: readonly Still[], columns: number, title: string): string {
  const width = Math.ceil(columns * CELL_PX) + 2 * MARGIN_PX;
  const height = Math.max(...stills.map(({ lines }) => lines.length)) * LINE_PX + 2 * MARGIN_PX;
  const totalMs = stills.reduce((sum, { durationMs }) => sum + durationMs, 0);
  let elapsedMs = 0;
  const keyframes = stills.map(({ durationMs }, at) => {
    const percent = ((100 * elapsedMs) / totalMs).toFixed(2);
    elapsedMs += durationMs;
    return `${percent}%{transform:translateY(${-at * height}px)}`;
  });
  const frames = stills.flatMap(({ lines }, at) =>
    lines.flatMap((line, row) => (line === "" ? [] : textElement(line, at * height + MARGIN_PX + row * LINE_PX))),
  );
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" role="img" xml:space="preserve">
<title>${escaped(title)}</title>
<style>
text{font:${FONT_PX}px ui-monospace,Menlo,Consolas,"DejaVu Sans Mono",monospace;fill:#d8dee9;white-space:pre}
.typed{fill:#8fd694;font-weight:bold}
g{animation:play ${totalMs}ms step-end infinite}
@keyframes play{${keyframes.join("")}}
</style>
<rect width="100%" height="100%" rx="6" fill="#1b1f27"/>
<g>
${frames.join("\n")}
</g>
</svg>
`;
}

function textElement(line: string, top: number): string {
  const kind = /^[$#] /.test(line) ? ' class="typed"' : "";
  return `<text x="${MARGIN_PX}" y="${top + FONT_PX}"${kind}>${escaped(line)}</text>`;
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}
