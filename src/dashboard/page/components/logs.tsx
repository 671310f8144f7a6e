/** Shows the part "logs". It follows new lines until the user scrolls up or selects text; then the lines stand still. */

import { Component } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LogLine } from "../../views/log-lines.js";
import { formatClock, formatMoment } from "../format.js";
import { useItems } from "../live.js";
import { useRoute } from "../route.js";
import { Icon } from "./icon.js";
import { Card, Empty } from "./layout.js";
import { Link } from "./link.js";
import { Loading } from "./loaded.js";
import { LogRange } from "./log-range.js";
import { Failure } from "./message.js";
import { NoMatch, Search } from "./paging.js";

/** Within this many pixels of the end, the log counts as scrolled to the end. */
const END_PX = 8;
const KEYS_THAT_SCROLL_UP: readonly string[] = ["ArrowUp", "PageUp", "Home"];

interface LogsProps {
  /** Of the service or the task. */
  readonly name: string;
  /** Whether the lines are from several tasks. */
  readonly namesTasks?: boolean;
  /** Whether no more lines will come. */
  readonly hasEnded?: boolean;
}

export function Logs({ name, namesTasks = false, hasEnded = false }: LogsProps) {
  const { q, since, until } = useRoute();
  const hasRange = Boolean(since || until);
  const { items, failure } = useItems<LogLine>("logs");
  const [frozen, setFrozen] = useState<readonly LogLine[]>();
  const box = useRef<HTMLDivElement>(null);
  const lastTop = useRef(0);
  const lines = hasRange ? items : (frozen ?? items);
  useLayoutEffect(() => setFrozen(undefined), [q, since, until]);
  useLayoutEffect(() => {
    if (frozen || !box.current) return;
    box.current.scrollTop = box.current.scrollHeight;
    lastTop.current = box.current.scrollTop;
  }, [lines, frozen]);
  // The newest lines are at the end, which a service's problems may have pushed off the screen.
  const hasLines = Boolean(lines?.length);
  useLayoutEffect(() => {
    if (!q && !hasRange) box.current?.scrollIntoView({ block: "nearest" });
  }, [hasLines]);
  useEffect(() => {
    const selected = () => {
      const selection = getSelection();
      if (selection?.isCollapsed === false && box.current?.contains(selection.anchorNode)) setFrozen(lines);
    };
    document.addEventListener("selectionchange", selected);
    return () => document.removeEventListener("selectionchange", selected);
  }, [lines]);
  const scrolled = () => {
    const { scrollTop, scrollHeight, clientHeight } = box.current!;
    const isAtEnd = scrollHeight - scrollTop - clientHeight < END_PX;
    if (scrollTop < lastTop.current && !isAtEnd) setFrozen(lines);
    if (scrollTop > lastTop.current && isAtEnd && getSelection()?.isCollapsed !== false) setFrozen(undefined);
    lastTop.current = scrollTop;
  };
  // The browser scrolls some frames after a key or the wheel, and a line that arrives in between would undo that.
  const beginsToScroll = (isUpward: boolean) => {
    if (isUpward && box.current!.scrollTop > 0) setFrozen(lines);
  };
  const controls = (
    <>
      {!hasEnded && !hasRange && (
        <button type="button" class="button" onClick={() => setFrozen(frozen ? undefined : lines)}>
          <Icon name={frozen ? "down" : "pause"} />
          {frozen ? "Follow" : "Pause"}
        </button>
      )}
      <Search label="Filter the lines" />
    </>
  );
  return (
    <Card
      title={hasRange ? "Output in the time range" : hasEnded ? "Last output" : frozen ? "Output, paused" : "Output"}
      aside={controls}
    >
      <LogRange name={name} />
      {failure && <Failure text={failure} />}
      {!lines && !failure && <Loading />}
      {lines?.length === 0 &&
        !failure &&
        (q ? (
          <NoMatch />
        ) : hasRange ? (
          <Empty icon="logs" title="No output in this time range" />
        ) : (
          <NoOutput hasEnded={hasEnded} />
        ))}
      {lines && lines.length > 0 && (
        <div
          ref={box}
          class="log"
          role="log"
          aria-live="off"
          aria-label="Log"
          // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
          tabIndex={0}
          onScroll={scrolled}
          onWheel={({ deltaY }) => beginsToScroll(deltaY < 0)}
          onKeyDown={({ key }) => beginsToScroll(KEYS_THAT_SCROLL_UP.includes(key))}
        >
          {lines.map((line) => (
            <Line key={line.number} line={line} namesTask={namesTasks} />
          ))}
        </div>
      )}
    </Card>
  );
}

function NoOutput({ hasEnded }: { readonly hasEnded: boolean }) {
  return (
    <Empty icon="logs" title={hasEnded ? "The task has left no output" : "No output yet"}>
      {!hasEnded && "Lines appear here as they are written."}
    </Empty>
  );
}

interface LineProps {
  readonly line: LogLine;
  readonly namesTask: boolean;
}

/** A line never changes, and there are thousands. */
class Line extends Component<LineProps> {
  override shouldComponentUpdate({ line }: LineProps): boolean {
    return line !== this.props.line;
  }

  render({ line: { timeMs, stream, task, taskId, text }, namesTask }: LineProps) {
    return (
      <div class={`line-${stream}`}>
        <time title={formatMoment(timeMs)}>{formatClock(timeMs)}</time>
        {namesTask && task && (
          <Link to={{ view: "task", id: taskId }} tabIndex={-1}>
            {task}
          </Link>
        )}
        <span title={stream === "stderr" ? "Standard error" : undefined}>{text}</span>
      </div>
    );
  }
}
