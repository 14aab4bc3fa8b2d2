/** A button that puts a text on the clipboard. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";

const RESULT_MS = 2_000;

export function CopyButton({ text, label }: { readonly text: string; readonly label: string }): VNode {
  const [result, setResult] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setResult(""), RESULT_MS);
    return () => clearTimeout(timer);
  }, [result]);
  return (
    <button type="button" aria-live="polite" onClick={() => setResult(copy(text) ? "Copied" : "Not copied")}>
      {result || label}
    </button>
  );
}

/** Browsers offer `navigator.clipboard` only with TLS or on localhost, and a node often has neither. */
function copy(text: string): boolean {
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  const isCopied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  return isCopied;
}
