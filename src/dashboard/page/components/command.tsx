import { useEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./icon.js";

const CONFIRMATION_MS = 1500;
/** A flag gets an element of its own, or a browser would break the line after one of its hyphens. */
const FLAG = /(?<= )(-[\w-]+)/;

/** A command line with a button that copies it. */
export function Command({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const code = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!isCopied) return undefined;
    const timer = setTimeout(() => setCopied(false), CONFIRMATION_MS);
    return () => clearTimeout(timer);
  }, [isCopied]);
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
      setCopied(true);
    } catch {
      // Where the browser keeps its clipboard from the page, the user copies the selection.
      getSelection()?.selectAllChildren(code.current!);
    }
  };
  return (
    <div class="command">
      <code ref={code}>
        {text.split(FLAG).map((part, at) => (at % 2 === 0 ? part : <span key={part + at}>{part}</span>))}
      </code>
      <button type="button" class="icon-button" title={isCopied ? "Copied" : "Copy the command"} onClick={copy}>
        <Icon name={isCopied ? "check" : "copy"} />
      </button>
    </div>
  );
}
